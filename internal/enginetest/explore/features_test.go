package explore_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestPairsCountWhatWasAtWork(t *testing.T) {
	everything := scenarios.Workload{
		Replicas: 2, Guard: scenarios.Redis, Codec: scenarios.Milliseconds, RollAt: time.Second, OperateAt: time.Second,
		ReplaceAt: 5 * time.Second, RollBackFor: 5 * time.Second,
		Topics: []scenarios.TopicLoad{{
			Events: 2, Delay: time.Second, Options: engine.SubscribeOptions{Timeout: time.Second},
			Do: scenarios.Work{Time: 2 * time.Second, SnoozeUntil: 4 * time.Second},
		}, {Name: "keyed", OrderingKeys: 1, Options: engine.SubscribeOptions{OrderByKey: true}}},
	}
	neverReached := scenarios.Workload{
		Guard: scenarios.Redis, Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{Timeout: time.Hour}}},
	}
	for want, workload := range map[int]scenarios.Workload{len(explore.FeaturePairs()): everything, 0: neverReached} {
		outcome, err := explore.Load{Workload: workload}.Run(faults.Plan{}, 1)
		if err != nil {
			t.Fatal(err)
		}
		covered := explore.NewCovered()
		if covered.Add(outcome.Journal); len(covered.Pairs) != want || len(outcome.Violations) > 0 {
			t.Errorf("got the pairs %v, want %d; violations: %v", covered.Pairs, want, outcome.Violations)
		}
	}
}
