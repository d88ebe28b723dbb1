package origin

// Which harms only record a further try. Names say nothing about that: a column "attempts" may be a
// customer's credit, and a column "epoch" a fencing token.

import (
	"slices"
	"strconv"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// mayOnlyCountTries reports whether a correct program can have the harm too. No run tells a job's
// attempts from a reward that it adds to its own record in each attempt.
func (h harm) mayOnlyCountTries() bool {
	hasFurtherTry := !h.needsNoFault() || (h.hasOverlapped() && !slices.ContainsFunc(h.records, h.mayBeLostUpdate))
	return hasFurtherTry && !h.ending.Cause().IsDeploy() && len(h.records) == len(h.items) && all(h.records, h.mayCountTries)
}

// hasOverlapped reports whether a copy or a rival of the step has tried the same work meanwhile.
func (h harm) hasOverlapped() bool {
	if c := h.run.Contest; c != nil {
		return c.Rival == itself || c.Rival == scene.AnotherUser
	}
	return h.step.Copies > 1 && !h.step.IsResent && h.origin.Shape != outcome.Resent
}

// mayBeLostUpdate reports whether the step lowers a field of an item, as it does a stock.
func (h harm) mayBeLostUpdate(it *item) bool {
	isLowered := func(f outcome.FieldChange) bool {
		isSame := func(own outcome.FieldChange) bool { return own.Subject == f.Subject }
		return f.Kind == outcome.Higher && slices.ContainsFunc(it.record.ByField, isSame)
	}
	return h.task.count(it.source(), func(r outcome.Record) bool { return slices.ContainsFunc(r.ByField, isLowered) }) > 0
}

// mayCountTries reports whether an item has only counts that have risen by one for each further
// write, or fields that a run without faults leaves blank. Its record must be one that the step
// works off: the step adds it or changes its other fields, and comes back to it after it has raised
// a count. Any other number is the step's work, and so is all that a call or a message has.
func (h harm) mayCountTries(it *item) bool {
	mayWriteIt := func(e Effect) bool { return e.Target == "" || state.IsTarget(it.source(), e.Target) }
	countIn := func(writes []Write) int {
		return len(slices.DeleteFunc(slices.Clone(writes), func(w Write) bool { return w.IsInferred || !mayWriteIt(w.Effect) }))
	}
	surplus := 0
	for step := start; step < len(h.run.Steps); step++ {
		for _, effect := range h.run.step(step).Effects {
			if mayWriteIt(effect) {
				surplus++
			}
		}
		surplus -= countIn(h.tracer.task(step).Writes)
	}
	isOtherWork := func(r outcome.Record) bool {
		isOther := func(field string) bool { return !slices.Contains(it.record.Fields, field) }
		return r.IsMissing() || (!r.IsOfTimes && slices.ContainsFunc(r.Fields, isOther))
	}
	isWorkedOff := h.task.count(it.source(), isOtherWork) > 0 && (!it.record.HasRisen || countIn(h.task.Writes) > 1)
	isSent := state.HostOf(it.source()) != "" || it.record.Noun == state.Message
	return isWorkedOff && !isSent && !h.task.lacks(it) && 0 < it.record.Tries && it.record.Tries <= float64(max(1, surplus))
}

// Logs returns the sources that record each request of the step. A plain repeat adds a record to
// them, or one to a count, although it skips other work.
func (t Task) Logs() (sources []string) {
	isSkipped := func(d outcome.Difference) bool {
		return d.Kind != outcome.NotReplaced && !slices.Contains(t.Twice.Subjects(), d.Source) && !slices.Contains(t.IgnoredCounts, d.Source)
	}
	for _, d := range t.Twice {
		isAppended := len(d.Records) > 0 && !d.IsCall && d.Records[0].IsExtra()
		if (isAppended || d.IsTally()) && slices.ContainsFunc(t.Undone, isSkipped) {
			sources = append(sources, d.Source)
		}
	}
	return sources
}

// IgnoredCounts returns Task.IgnoredCounts. It takes the states after one copy and after two.
func IgnoredCounts(once, twice outcome.Listing, form *outcome.Form, ignored *outcome.Ignored) (sources []string) {
	if len(ignored.Names()) == 0 {
		return nil
	}
	type field struct{ source, path string }
	rises := map[field]int{}
	add := func(listing outcome.Listing, sign int) {
		for _, r := range listing.Records {
			for path, value := range outcome.FieldsOf(r) {
				if count, err := strconv.Atoi(value); err == nil {
					rises[field{form.SourceOf(r), path}] += sign * count
				}
			}
		}
	}
	add(twice, +1)
	add(once, -1)
	for f, rise := range rises {
		if rise == 1 && ignored.Has(f.source+"."+f.path) {
			sources = append(sources, f.source)
		}
	}
	slices.Sort(sources)
	return sources
}
