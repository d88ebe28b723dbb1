package crashtable

// Finding the crash window of each broken cell. Only a Check that fails does that.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Trace sets the table's Findings, and returns one of the failures for each, in the same order. The
// table may be nil. It leaves out the cells for which no time is left.
func (t *Table) Trace(failures []finding.Failure, time *budget.Budget) (told []finding.Failure) {
	if t == nil || len(failures) == 0 {
		return nil
	}
	examples := t.Examples()
	traced := make([]*finding.Failure, len(examples))
	windows := make([]window.Window, len(examples))
	var finder window.Finder
	_ = search.Each(len(examples), func(i int) error { // it returns no error
		if time.MayExplain() {
			traced[i], windows[i] = t.trace(&finder, &examples[i], failures)
		}
		return nil
	})
	for i, example := range examples {
		if traced[i] != nil && t.AddExample(example, windows[i]) {
			told = append(told, *traced[i])
		}
	}
	return told
}

// trace returns nil if the failure of a cell does not repeat. It is then reported like
// any other.
func (t *Table) trace(finder *window.Finder, cell *Cell, failures []finding.Failure) (*finding.Failure, window.Window) {
	ending := t.ending(cell.Ending)
	isOfCell := func(v finding.Violation) bool {
		return v.PlainName() == cell.Invariant && (ending == nil || v.Subject == ending.Difference)
	}
	i := slices.IndexFunc(failures, func(f finding.Failure) bool { return isOfCell(f.Violation) && f.Outcome.Plan.String() == cell.FullPlan })
	if i < 0 {
		return nil, window.Window{}
	}
	failure := failures[i]
	run, err := window.TraceOf(failure.Subject, failure.Outcome.Plan, failure.Outcome.Seed)
	if err != nil {
		return nil, window.Window{}
	}
	if !slices.ContainsFunc(run.Outcome.Violations, isOfCell) {
		if ending != nil {
			ending.DoesNotReplay = true
		}
		return nil, window.Window{}
	}
	run.Outcome.Took = failure.Outcome.Took // tracing is slower
	failure.Outcome = run.Outcome
	failure.Shrunk = failure.Outcome.Plan.Workload == nil // the other plans of a table are minimal
	isDeploy := func(s Scene) bool { return s.Name == failure.Outcome.Plan.Scene && s.Control != "" }
	if slices.ContainsFunc(t.scenes, isDeploy) {
		return &failure, run.BetweenVersions(t.differing)
	}
	harm := window.Harm{Subjects: []string{failure.Violation.What}} // which names the effect of an endpoint
	if ending != nil {
		harm = window.Harm{Subjects: ending.verdict.Outcome.Subjects(), Peer: ending.verdict.Cause().Peer}
	}
	crash := finder.Find(&failure, run)
	switch {
	case !crash.IsZero() || len(failure.Outcome.Plan.Faults) > 0:
	case cell.Outcome == history.Twice:
		crash = run.Repeated(harm)
	default:
		crash = run.Declined(harm)
	}
	return &failure, crash
}
