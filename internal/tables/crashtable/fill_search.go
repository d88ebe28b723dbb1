package crashtable

// The general search after a crash table. It follows a failed table too, so that one bug hides no
// other, and what it finds is shown with the table.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// PrepareSearch is called once the table is filled, and the result after the search.
// failsInWorkload says that the run without a fault does not get as far as the checkup.
func (t *Filler) PrepareSearch(failsInWorkload bool) (restore func()) {
	failed, first := t.Failed, t.FirstFailure
	t.Generate = t.Subject.Grammar.Random
	t.Run = t.runInSearch
	if !failed || failsInWorkload { // every run would then end at that failure
		return func() {}
	}
	t.SearchAgain()
	return func() {
		t.Failed = true
		t.FirstFailure = first
	}
}

func (t *Filler) runInSearch(trial search.Trial, hooks search.Hooks) (*journal.Journal, func() bool, error) {
	o, err := t.play(trial, hooks)
	if err != nil || len(o.failures) == 0 {
		return o.journal, nil, err
	}
	found := o.run.Verdict(Trial{}, o.violated(), nil).Found(trial)
	return o.journal, func() bool {
		news := t.Table.AddFound(found)
		if !t.FailedInTable || t.KeepGoing {
			return t.Record(o.failures)
		}
		if news {
			t.Record(o.failures)
		}
		return false // the test has failed anyway, so the search may as well use its budget
	}, nil
}

// PlainestFirst makes a report show a bug without a fault if it needs none, and the outcomes of an
// application in their order, each with its smallest plan.
func PlainestFirst(failures []finding.Failure, endings []Ending) {
	rank := func(f finding.Failure) int {
		i := slices.IndexFunc(endings, func(e Ending) bool { return e.Difference == f.Violation.Subject && e.Plan == f.Outcome.Plan.String() })
		if i >= 0 {
			return i
		}
		return len(endings) + min(1, len(f.Outcome.Plan.Faults))
	}
	slices.SortStableFunc(failures, func(a, b finding.Failure) int { return rank(a) - rank(b) })
}
