package simtest

// Failures whose runs are slow, as when a torn length makes a process allocate gigabytes. A report
// takes a dozen replays, which must not cost several times the budget.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// isSlow reports whether a failure of a search is too slow for the replays that only add detail. A
// given plan has no budget.
func isSlow(failure *finding.Failure) bool {
	s, ok := failure.Subject.(subject)
	if !ok || s.test != nil || s.options.Plan != "" {
		return false
	}
	return failure.Outcome.Took > max(s.options.Budget/8, 2*time.Second) || s.budget.IsCutOff()
}

func slowNote(failure *finding.Failure) string {
	if !isSlow(failure) {
		return ""
	}
	why := fmt.Sprint("This run takes ", failure.Outcome.Took.Round(time.Second))
	if failure.Subject.(subject).budget.IsCutOff() {
		why = "This failure came close to -timeout"
	}
	return why + ", so it was not replayed to check that it repeats, or to name its source lines. " +
		"The command below does the latter.\n\n"
}

// slowLast lets a fast failure stand for an invariant, if there is one.
func slowLast(failures []finding.Failure) []finding.Failure {
	slow := func(f finding.Failure) bool { return isSlow(&f) }
	fast := func(f finding.Failure) bool { return !isSlow(&f) }
	return slices.Concat(slices.DeleteFunc(slices.Clone(failures), slow), slices.DeleteFunc(slices.Clone(failures), fast))
}

// shrinkBudget sets aside the runs of a slow failure that the shrinker does not count: the one that
// recreates its journal, the one under way when the time is up, and the one in a fresh process.
func (s *worldSearch) shrinkBudget() time.Duration {
	const uncounted = 3
	var slowest time.Duration
	for _, failure := range perInvariant(slowLast(s.report.failures)) {
		if isSlow(&failure) {
			slowest = max(slowest, failure.Outcome.Took)
		}
	}
	searched := s.report.searched
	return searched.budget.BeforeCutOff(searched.ShrinkRules().Budget) - uncounted*slowest
}
