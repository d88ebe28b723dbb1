package scenarios

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// ShrinkFaults drops the faults that are not needed. It leaves the schedule alone, which is where
// Shrink spends most of its time.
func ShrinkFaults(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	return search.DropFaults(plan, fails)
}

// Shrink minimizes a failing plan: the result fails, and removing any one fault or scheduling
// decision makes it pass. fails runs a plan and reports whether it still fails in the same way. The
// plan must be Listed; see Run.Listed.
func Shrink(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	return search.ShrinkPlan(plan, fails)
}

// Listed returns the run's plan with explicit scheduling decisions, and without untriggered faults.
// It repeats the run without a random schedule.
func (r *Run) Listed() faults.Plan {
	return (&finding.Outcome{Plan: r.Plan, Deviations: r.Deviations, Unstruck: r.Unstruck}).Listed()
}
