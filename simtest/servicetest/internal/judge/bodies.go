package judge

// A body that ends early may leave anything that says so, such as a row with the status "failed".
// It must not leave a part of its content in a record that looks complete.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/edition"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// storedAsComplete takes the reference that has the states before and after the whole step.
func (r *Reference) storedAsComplete(got *observed.Observation) outcome.Outcome {
	snapshot := r.Form.Apply(got.State)
	written := map[uint64]bool{}
	changes := r.Form.Compare(nil, r.Before, snapshot)
	for _, d := range changes {
		for _, record := range d.Records {
			written[record.Is] = true
		}
	}
	isPart := func(record outcome.Record) bool {
		return record.Was != 0 && record.Is != 0 && written[record.Is] && looksComplete(record)
	}
	hasPart := func(d outcome.Difference) bool { return slices.ContainsFunc(d.Records, isPart) }
	all := r.nearestEnd(snapshot)
	hasStopped := slices.ContainsFunc(all, func(d outcome.Difference) bool { return isWork(d) && !hasPart(d) })
	hasOtherWork := slices.ContainsFunc(changes, func(d outcome.Difference) bool { return isWork(d) && !d.IsNote() })
	parts := filter(all, hasPart)
	for i, d := range parts {
		// A step that has noticed the error may still log what has arrived, or how much. Edition 2
		// has let such programs pass.
		switch {
		case !d.IsNote():
		case hasStopped, !slices.ContainsFunc(d.Records, hasOtherContent):
			parts[i].Check = edition.PartsInLogs
		case !hasOtherWork:
			parts[i].Check = edition.LoneLogs
		}
	}
	return parts
}

func hasOtherContent(r outcome.Record) bool { return slices.Contains(r.Changes, outcome.OtherValue) }

// looksComplete takes how a record differs from that of the whole body. A file has only its name to
// say that it is incomplete.
func looksComplete(r outcome.Record) bool {
	isOfContent := func(kind outcome.Kind) bool { return kind == outcome.Lower || kind == outcome.OtherValue }
	return r.Noun == state.File || (r.IsShorter && !slices.ContainsFunc(r.Changes, func(kind outcome.Kind) bool { return !isOfContent(kind) }))
}
