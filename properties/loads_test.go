package properties_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestEveryLoadHolds(t *testing.T) {
	for _, load := range explore.Loads() {
		run, err := load.Workload.Run(load.Plan, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		for _, fault := range run.Unstruck {
			if fault.Kind != faults.Drop { // fires only if there is a notification to drop
				t.Errorf("%s: %s was not triggered", load.Name, fault)
			}
		}
		for _, violation := range explore.Judge(run).Violations {
			t.Errorf("%s: %s", load.Name, violation)
		}
	}
}
