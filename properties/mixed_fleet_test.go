package properties_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Pulse stores deliveries without an order key, and a worker fills that in before it claims. An
// error there does harm only while an earlier delivery waits, so every such call is lost in turn.
func TestAMixedFleetKeepsItsOrderIfARequestIsLost(t *testing.T) {
	t.Parallel()
	workload := scenarios.Workload{
		PulseLike: true, DiscoveryBatch: 1, JoinAt: 500 * time.Millisecond, Publishers: 2, Workers: 1,
		Topics: []scenarios.TopicLoad{{Name: "orders", Events: 4}},
	}
	fillsKeys := map[string]bool{
		string(protocol.OrderHead): true, string(protocol.DiscoveryFetch): true, string(protocol.DeliveryCreate): true,
	}
	const seeds = 4
	var trials []explore.Trial
	for seed := range uint64(seeds) {
		c := explore.Case{Workload: workload, Seed: seed}
		trials = append(trials, explore.Trial{Case: c, Then: func(o *explore.Outcome, _ *explore.Result) (lost []explore.Trial) {
			for _, call := range search.Calls(o.Journal.Core()) {
				if fillsKeys[call.Point] {
					lost = append(lost, explore.Aimed("Pulse", c, call.Fault(faults.LoseCall, faults.Before)))
				}
			}
			return lost
		}})
	}
	if lost := searchtest.Require(t, explore.Once(trials...)).Runs - seeds; lost < 40 {
		t.Errorf("only %d calls were lost", lost)
	}
}
