package stress

// Where runs share variables, one that false figures have misled may leave state behind, on which
// later runs fail. A real run in the same process would fail on it too, as if to confirm that.

import (
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

var errLeftover = errors.New("it reads memory statistics, and one of its runs may have failed on the variables that it shares with the others")

// Discarded is the error for a whole run that does not count, because of its reading.
type Discarded struct{ Outcome *finding.Outcome }

func (Discarded) Error() string { return simos.ErrReading.Error() }
func (Discarded) Unwrap() error { return simos.ErrReading }

// wholeRun returns the outcome of a run even if that is discarded.
func wholeRun(outcome *finding.Outcome, err error) *finding.Outcome {
	if discarded, is := errors.AsType[Discarded](err); is {
		return discarded.Outcome
	}
	return outcome
}

// noteCleanStart records the failures of a run that no reading has come before. The caller holds
// the mutex.
func (s *Search) noteCleanStart(outcome *finding.Outcome) {
	if !s.SharesVariables || s.State.MayHaveLeftovers || outcome == nil {
		return
	}
	for _, v := range outcome.Violations {
		if !slices.ContainsFunc(s.State.FromCleanStart, v.SameFinding) {
			s.State.FromCleanStart = append(s.State.FromCleanStart, identity(v))
		}
	}
	s.State.MayHaveLeftovers = outcome.Measures
}

// mayBeLeftover reports whether a failure that has first occurred after a reading depends on
// something other than its plan and seed: it then recurs in every run, or not even in its own.
func (s *Search) mayBeLeftover(f *finding.Failure) bool {
	var isLate bool
	s.locked(func() {
		isLate = s.State.MayHaveLeftovers && !slices.ContainsFunc(s.State.FromCleanStart, f.Violation.SameFinding)
	})
	if !isLate || f.Violation.Property == NoRace {
		return false
	}
	return again(f, f.Outcome.Plan, world.Hooks{}) == nil || !passesWithAnotherSeed(f)
}

func passesWithAnotherSeed(f *finding.Failure) bool {
	for i := range otherSchedules {
		plan := planOf(&faults.Interleaving{Variant: cycle[i%len(cycle)].variant})
		outcome := wholeRun(f.Subject.Run(plan, f.Outcome.Seed+uint64(i), world.Hooks{}))
		if outcome != nil && !slices.ContainsFunc(outcome.Violations, f.Violation.SameFinding) {
			return true
		}
	}
	return false
}
