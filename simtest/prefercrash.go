package simtest

import (
	"slices"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
)

// preferCrash replaces the only fault of a failure with a crash at the same point, if that violates
// the same invariant. A crash is the easiest fault to understand and to accept.
func preferCrash(failure *explore.Failure) *explore.Failure {
	plan := failure.Outcome.Plan
	if len(plan.Faults) != 1 || plan.Faults[0].Kind == faults.Crash {
		return failure
	}
	for _, position := range []faults.Position{faults.Before, faults.Unanswered, faults.After} {
		where := plan.Faults[0]
		crash := faults.Fault{
			Kind: faults.Crash, Process: where.Process, Point: where.Point, Occurrence: where.Occurrence,
			Position: position, Span: restartDelay,
		}
		outcome, err := failure.Subject.Run(faults.Plan{Faults: []faults.Fault{crash}}, failure.Outcome.Seed, nil)
		if err != nil {
			continue // keep the original failure
		}
		same := func(v properties.Violation) bool { return v.Property == failure.Violation.Property }
		if i := slices.IndexFunc(outcome.Violations, same); i >= 0 {
			return &explore.Failure{Name: failure.Name, Subject: failure.Subject, Outcome: outcome, Violation: outcome.Violations[i]}
		}
	}
	return failure
}
