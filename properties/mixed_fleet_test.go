package properties_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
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
	runs := 0
	for seed := range uint64(4) {
		base, err := workload.Run(faults.Plan{}, seed, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		for _, call := range search.Calls(base.Journal.Core()) {
			if !fillsKeys[call.Point] {
				continue
			}
			fault := call.Fault(faults.LoseCall, faults.Before)
			run, err := workload.Run(faults.Plan{Faults: []faults.Fault{fault}}, seed, scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			for _, violation := range explore.Judge(run).Violations {
				t.Errorf("seed %d with %s: %s", seed, fault, violation)
			}
			run.Journal.Recycle()
			runs++
		}
	}
	if runs < 40 {
		t.Errorf("only %d calls were lost", runs)
	}
}
