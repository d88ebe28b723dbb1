package properties_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// TestUnlockedAttemptFencesItsFirstWorker covers the case in which only the token in the completion
// and renewal filters separates two workers: the attempt is pending again, under another token.
func TestUnlockedAttemptFencesItsFirstWorker(t *testing.T) {
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Unlock, Process: faults.AnyProcess, Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1,
	}}}
	for name, work := range map[string]scenarios.Work{
		"success":   {Time: 5 * time.Second},
		"error":     {Time: 5 * time.Second, FailFirst: 1},
		"heartbeat": {Time: 25 * time.Second},
	} {
		for _, schedule := range []faults.Schedule{faults.Listed, faults.Seeded} {
			plan.Schedule = schedule
			workload := scenarios.Workload{Replicas: 2, Workers: 1, Topics: []scenarios.TopicLoad{
				{Options: engine.SubscribeOptions{Unordered: true}, Do: work},
			}}
			run, err := workload.Run(plan, 1, scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			if found := properties.Violations(run.Journal); len(found) > 0 {
				t.Errorf("%s, %s: %s\nshrunk plan, seed 1:\n%s", name, schedule, found[0], shrunk(&failure{workload, run, found[0]}))
			}
		}
	}
}
