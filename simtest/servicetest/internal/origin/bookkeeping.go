package origin

// Which harms only record a further try. Names say nothing about that: a column "attempts" may be a
// customer's credit, and a column "epoch" a fencing token.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// markBookkeeping overrides the class. It advises no line that ignores the fields, since they may
// be the application's data all the same.
func (h harm) markBookkeeping() {
	if h.needsNoFault() || h.ending.Cause().IsDeploy() || len(h.records) < len(h.items) || !all(h.records, h.countsTries) {
		return
	}
	for _, it := range h.records {
		if it.Severity.IsImportant() {
			it.AsBookkeeping(it.source())
		}
	}
}

// countsTries reports whether an item has only counts that have risen by one for each further
// write, or fields that a run without faults leaves blank. A count that is all that the step does
// is its work.
func (h harm) countsTries(it *item) bool {
	surplus := 0
	for step := start; step < len(h.run.Steps); step++ {
		for _, effect := range h.run.step(step).Effects {
			if effect.Target == "" || state.IsTarget(it.source(), effect.Target) {
				surplus++
			}
		}
		surplus -= len(h.tracer.task(step).writesTo(it.source()))
	}
	isOtherWork := func(d outcome.Difference) bool {
		return slices.ContainsFunc(d.Records, func(r outcome.Record) bool {
			return d.Source != it.source() || !slices.Equal(r.Fields, it.record.Fields)
		})
	}
	isExplained := 0 < it.record.Tries && it.record.Tries <= float64(max(1, surplus))
	return isExplained && !h.task.lacks(it) && slices.ContainsFunc(h.task.Undone, isOtherWork)
}

// Logs returns the sources that record each request of the step. A plain repeat adds a record to
// them, or one to a count, although it skips other work.
func (t Task) Logs() (sources []string) {
	isSkipped := func(d outcome.Difference) bool {
		return d.Kind != outcome.NotReplaced && !slices.Contains(t.Twice.Subjects(), d.Source)
	}
	for _, d := range t.Twice {
		isAppended := len(d.Records) > 0 && !d.IsCall && d.Records[0].IsExtra()
		if (isAppended || d.IsTally()) && slices.ContainsFunc(t.Undone, isSkipped) {
			sources = append(sources, d.Source)
		}
	}
	return sources
}
