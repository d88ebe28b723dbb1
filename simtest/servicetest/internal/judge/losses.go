package judge

// The data that a run has lost, in the scenes that end after one step.

import (
	"slices"
	"strconv"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// afterLastTry judges a step that has failed, and is not tried again. It may leave none of its
// work, all of it, or records of its failure. But it must destroy no data, and what a record refers
// to must exist.
func afterLastTry(got *observed.Observation, before, after *Reference) outcome.Outcome {
	if sent := got.Sent(); len(sent) == 0 || sent[len(sent)-1].Answer.IsAccepted {
		return nil
	}
	if lost := destroyed(got, before, after); len(lost) > 0 {
		return lost
	}
	if lost := retired(got, before, after); len(lost) > 0 {
		return lost
	}
	return before.Form.Dangling(got.State, before.Plain.State, after.Plain.State)
}

// destroyed finds the sources that hold less than they do both before and after the step. The old
// data is then gone, and the new data is not there.
func destroyed(got *observed.Observation, before, after *Reference) outcome.Outcome {
	form := before.Form
	left, old, wanted := amounts(form, got.State), amounts(form, before.Plain.State), amounts(form, after.Plain.State)
	earlier := before.Ends[0]
	return filter(before.Form.Compare(earlier, earlier, before.Form.Apply(got.State)), func(d outcome.Difference) bool {
		isLoss := func(r outcome.Record) bool { return r.IsMissing() || (r.Noun == state.File && !r.IsExtra()) }
		return !d.IsCall && left[d.Source] < min(old[d.Source], wanted[d.Source]) && slices.ContainsFunc(d.Records, isLoss)
	})
}

// retired is destroyed for a soft delete. It finds the earlier records that have got the time, the
// flag or the status which the step sets, in a source that lacks the records which the step adds in
// their place.
func retired(got *observed.Observation, before, after *Reference) outcome.Outcome {
	form, earlier := before.Form, before.Ends[0]
	whole := form.Compare(earlier, earlier, form.Apply(after.Plain.State))
	made := form.Compare(earlier, earlier, form.Apply(got.State))
	isMarkedAsInStep := func(r outcome.Record) bool {
		isSame := func(usual outcome.Record) bool { return usual.Is == r.Is }
		return r.IsMarked && slices.ContainsFunc(whole, func(d outcome.Difference) bool { return slices.ContainsFunc(d.Records, isSame) })
	}
	return filter(made, func(d outcome.Difference) bool {
		return slices.ContainsFunc(d.Records, isMarkedAsInStep) && surplusIn(made, d.Source) == 0 && surplusIn(whole, d.Source) > 0
	})
}

// amounts counts the records of each source, and the bytes of each file.
func amounts(form *outcome.Form, listing outcome.Listing) map[string]int {
	counts := map[string]int{}
	for _, r := range listing.Records {
		counts[form.SourceOf(r)]++
		if r.Kind == state.File {
			counts[form.SourceOf(r)] += sizeOf(r)
		}
	}
	return counts
}

// sizeOf takes a file. A text has its content in place of a size.
func sizeOf(file state.Record) int {
	if size, err := strconv.Atoi(file.Get(state.SizeField)); err == nil {
		return size
	}
	return len(file.Get(state.ContentField))
}

// filesLostIn leaves out a file that has come back, as after an unsynced removal of a lock.
func (r *Reference) filesLostIn(got *observed.Observation) outcome.Outcome {
	return filter(r.nearestEnd(r.Form.Apply(got.State)), func(d outcome.Difference) bool {
		return slices.ContainsFunc(d.Records, func(record outcome.Record) bool { return record.Noun == state.File && !record.IsExtra() })
	})
}
