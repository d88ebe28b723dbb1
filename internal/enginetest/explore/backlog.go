package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The engine batches and prefetches only under a backlog, and a uniformly random fault almost never
// hits a batch. So the faults of a run with a backlog aim at it.

// hasBacklog reports whether the first topic's events come in bursts that fill a batch.
func hasBacklog(w scenarios.Workload) bool {
	return len(w.Topics) > 0 && w.Topics[0].Together > 1 && !w.Topics[0].DelayAll
}

// batchSteps returns the steps at which a worker handles several attempts at once. The writes that
// take or end leases are listed more than once.
func batchSteps(topic scenarios.TopicLoad, lease time.Duration) []store.Point {
	switch {
	case topic.Options.Unordered && topic.Do.Time > lease: // one lease of a batch can be lost
		return []store.Point{protocol.AttemptHeartbeat, protocol.AttemptHeartbeat, protocol.AttemptSucceed}
	case topic.Options.OrderByKey:
		return slices.Concat(slices.Repeat([]store.Point{protocol.AttemptCreate, protocol.DeliverySucceed}, 4),
			[]store.Point{protocol.KeyHeads, protocol.AttemptClaim, protocol.EventRead, protocol.AttemptSucceed})
	case topic.Options.Unordered:
		return slices.Concat(slices.Repeat([]store.Point{protocol.AttemptClaim, protocol.AttemptSucceed}, 4),
			[]store.Point{protocol.AttemptScan, protocol.EventRead, protocol.AttemptRead, protocol.DeliverySucceed})
	}
	return slices.Concat(slices.Repeat([]store.Point{protocol.OrderHandoff}, 4),
		[]store.Point{protocol.OrderClaim, protocol.OrderHead, protocol.AttemptRead, protocol.DeliverySucceed})
}

// batchFaults can leave a batch applied in part, late, or without its sender's knowledge. The
// exhaustive search tries crashes and lost requests.
var batchFaults = Swarm{[]faults.Kind{faults.Freeze, faults.Stall, faults.LoseReply, faults.LateCommand, faults.PartialBatch}}

// drawBacklogPlan returns a plan with a fault at a batch, and often one in the recovery from it.
// Other faults would excuse much, so half of the plans have none.
func drawBacklogPlan(s Source, t Terrain, swarm Swarm, topic scenarios.TopicLoad) faults.Plan {
	plan := DrawPlanIn(s, t, swarm)
	if coinFlip(s, "only at batches") {
		plan.Faults = nil
	}
	t.Store = scenarios.Unguarded // a failover of the guard's store hits no batch
	step := oneOf(s, "batch step", batchSteps(topic, t.Lock)...)
	first, ok := faultAt(s, t, batchFaults, func(p store.Point) bool { return p == step })
	if !ok {
		return plan
	}
	switch first.Kind {
	case faults.Freeze, faults.Stall: // a shorter one costs no lease
		first.Span = oneOf(s, "long span", t.Lock+t.Poll/2, 2*t.Lock+3*t.Poll, 2*t.Lock+3*t.Poll)
	case faults.LateCommand: // the short ones arrive before the worker tries again
		first.Span = oneOf(s, "late by", time.Millisecond, 10*time.Millisecond, first.Span)
	}
	plan.Faults = append(plan.Faults, first)
	second, ok := faultAt(s, t, swarm, func(p store.Point) bool { return slices.Contains(recoveries[step], p) })
	if ok && coinFlip(s, "in its recovery") {
		plan.Faults = append(plan.Faults, second)
	}
	return plan
}
