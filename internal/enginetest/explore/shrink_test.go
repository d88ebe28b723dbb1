package explore

import (
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// orderSensitive fails under PCT, under a seeded schedule with its seed, and under any plan with
// explicit choices.
type orderSensitive struct {
	load Load
	seed uint64
}

func (d orderSensitive) Run(plan faults.Plan, seed uint64) (*Outcome, error) {
	outcome, err := d.load.Run(plan, seed)
	if err != nil {
		return nil, err
	}
	outcome.Violations = nil
	if plan.Schedule == faults.Priorities || plan.Schedule == faults.Seeded && seed == d.seed || len(plan.Choices) > 0 {
		outcome.Violations = []properties.Violation{{Property: "order"}}
	}
	return outcome, nil
}

func TestShrinkReplacesPrioritiesWithExplicitChoices(t *testing.T) {
	subject := orderSensitive{Load{Workload: scenarios.Workload{Replicas: 1}}, 3}
	outcome, err := subject.Run(faults.Plan{Schedule: faults.Priorities, Depth: 3, Steps: expectedSteps}, 77)
	if err != nil {
		t.Fatal(err)
	}
	failure := Failure{Subject: subject, Outcome: outcome, Violation: outcome.Violations[0]}
	smallest := failure.Shrink().Outcome
	if smallest.Seed != subject.seed || len(smallest.Plan.Choices) != 1 {
		t.Errorf("seed %d, want that of other orders, %d; with one decision:\n%s", smallest.Seed, subject.seed, smallest.Plan)
	}
}
