package properties_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

func TestTheStepLimitIsABusyLoopOnlyIfPollsDoNotExplainIt(t *testing.T) {
	load := scenarios.Workload{Replicas: 2, PollInterval: 200 * time.Millisecond, StayFor: 5 * time.Minute}
	for factor, busy := range map[int]bool{1: false, 10: true} {
		run, err := load.Run(faults.Plan{}, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		end := &run.Journal.Events[len(run.Journal.Events)-1]
		end.Data.(*journal.End).Reason, end.Step = sim.EndedStepLimit, end.Step*factor
		accused := slices.ContainsFunc(properties.Violations(run.Journal), func(v properties.Violation) bool {
			return strings.Contains(v.What, "busy loop")
		})
		if accused != busy {
			t.Errorf("%d steps in %v: accused of a busy loop: %v", end.Step, end.Time, accused)
		}
	}
}
