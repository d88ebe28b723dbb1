package explore

// The first stage of shrinking a drawn case, which has dozens of faults and hundreds of fields. The
// core's shrinker starts anew after each success and tries several seeds, which would take minutes.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// reduceFleet drops the faults and the parts of a fleet that the failure does not need. It returns
// any other failure as it is.
func (f *Failure) reduceFleet() *Failure {
	load, ok := f.Subject.(Load)
	if !ok || len(load.Workload.Fleet) == 0 {
		return f
	}
	r := reducer{*f, load.Bug, reduceSteps}
	r.dropFaults(f.Outcome.Unstruck)
	for before := ""; before != r.text(); {
		before = r.text()
		plan := r.Outcome.Plan
		if plan.Schedule != faults.Listed {
			r.try(r.Outcome.Workload, faults.Plan{Faults: plan.Faults})
		}
		for size := len(plan.Faults); size > 0; size /= 2 {
			for some := range slices.Chunk(r.Outcome.Plan.Faults, size) {
				r.dropFaults(some)
			}
		}
		r.dropParts()
	}
	return &r.Failure
}

// reducer holds the smallest failure so far.
type reducer struct {
	Failure
	bug   scenarios.Bug
	steps int // that are left
}

// reduceSteps bounds the work, at about ten seconds. It is no time, so the result is repeatable.
const reduceSteps = 2_000_000

func (r *reducer) text() string { return r.Outcome.Workload.String() + r.Outcome.Plan.String() }

// try adopts a run if it violates the same invariant.
func (r *reducer) try(w scenarios.Workload, plan faults.Plan) bool {
	if r.steps <= 0 {
		return false
	}
	load := Load{w, r.bug}
	outcome, err := load.Run(plan, r.Outcome.Seed)
	if err != nil { // a fault names a process that is gone
		return false
	}
	r.steps -= outcome.Journal.Steps()
	i := slices.IndexFunc(outcome.Violations, func(v properties.Violation) bool { return v.Property == r.Violation.Property })
	if i < 0 {
		outcome.Journal.Recycle()
		return false
	}
	r.Failure = Failure{r.Name, load, outcome, outcome.Violations[i]}
	return true
}

func (r *reducer) dropFaults(some []faults.Fault) {
	plan := r.Outcome.Plan
	plan.Faults = slices.DeleteFunc(slices.Clone(plan.Faults), func(f faults.Fault) bool { return slices.Contains(some, f) })
	if len(plan.Faults) < len(r.Outcome.Plan.Faults) {
		r.try(r.Outcome.Workload, plan)
	}
}

// dropParts goes once through the simpler fleets. After a success it goes on at the same place in
// those of the new fleet.
func (r *reducer) dropParts() {
	simpler := slices.Collect(r.Outcome.Workload.SimplerFleets())
	for i := 0; i < len(simpler) && r.steps > 0; {
		if r.try(simpler[i], r.Outcome.Plan) {
			simpler = slices.Collect(r.Outcome.Workload.SimplerFleets())
		} else {
			i++
		}
	}
}
