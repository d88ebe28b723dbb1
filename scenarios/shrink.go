package scenarios

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
)

// ShrinkFaults drops the faults that are not needed, and leaves the schedule as it is: most of what
// Shrink takes is for that.
func ShrinkFaults(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	return search.DropFaults(plan, fails)
}

// Shrink makes a failing plan as small as it can: in the end it fails, and removing any one fault
// or scheduling decision makes it pass. fails runs a plan and says whether it still fails in the
// same way. The plan must be Listed; see Run.Listed.
func Shrink(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	return search.ShrinkPlan(plan, fails)
}

// Listed is the run's plan with its scheduling decisions spelled out, and without the faults that
// did not strike: it repeats the run without drawing anything for the schedule.
func (r *Run) Listed() faults.Plan {
	plan := faults.Plan{Choices: r.Deviations, Schedule: faults.Listed}
	for _, fault := range r.Plan.Faults {
		if !slices.Contains(r.Unstruck, fault) {
			plan.Faults = append(plan.Faults, fault)
		}
	}
	return plan
}
