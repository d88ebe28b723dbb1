package runner

// Running the kept plans of a test.

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// KeptResult says what has become of a kept plan.
type KeptResult struct {
	Path string
	// Fails says that the plan has found its bug again.
	Fails bool
	// Unreached is a line of the plan that its run has not reached, as after a fix, or empty.
	Unreached string
	// Ineffective describes the faults that have fired without any effect.
	Ineffective []string
	// Moved says how the calls of the plan have moved, if they have. Unless the plan fails, it is
	// stale: its fault hits another call than it was kept for.
	Moved string
	// NeedsRace marks the plan of a data race, in a binary without the race detector.
	NeedsRace bool
}

// Doubting is a Search that doubts a new failure more than one for which a plan was kept.
type Doubting interface {
	ForKeptPlan(plan Plan) Search
}

func (r *Runner) runKept(result *Result) error {
	plans, err := r.Plans.Read()
	if err != nil {
		return &PlanError{err}
	}
	for _, plan := range plans {
		search := r.Search
		if doubting, doubts := search.(Doubting); doubts {
			search = doubting.ForKeptPlan(plan)
		}
		attempt, err := search.Try(plan.Trial)
		if err != nil {
			return fmt.Errorf("%s: %w", plan.Path, err)
		}
		kept := &KeptResult{Path: plan.Path, NeedsRace: plan.IsOf(finding.NoRace) && !simos.WatchesRaces()}
		if len(attempt.Failures) == 0 {
			attempt, kept.Moved = follower{search, plan}.follow(attempt)
		}
		kept.Fails = len(attempt.Failures) > 0
		kept.Ineffective = attempt.Ineffective
		if !kept.Fails {
			kept.Unreached = attempt.Unreached
		}
		for i := range attempt.Failures {
			record := Explain(&attempt.Failures[i])
			record.From = kept
			result.Records = append(result.Records, record)
		}
		result.Plans = append(result.Plans, *kept)
	}
	return nil
}

// PlanError says that the file of a kept plan cannot be read.
type PlanError struct{ Err error }

func (e *PlanError) Error() string { return e.Err.Error() }
func (e *PlanError) Unwrap() error { return e.Err }
