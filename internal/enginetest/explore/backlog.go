package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The engine batches and prefetches only under a backlog, and a uniformly random
// fault almost never hits a batch. So some runs have a backlog, and their faults aim at it.

// backlogBurst is how many events a backlog publishes at once. Two bursts fill several batches, a
// window of prefetched events, and many pages.
const backlogBurst = 6

// drawBacklog gives the first topic a backlog.
func drawBacklog(s Source, w *scenarios.Workload) {
	topic := &w.Topics[0]
	topic.Events, topic.Together, topic.Options.MaxConcurrency = 2*backlogBurst, backlogBurst, 3
	topic.Do = scenarios.Work{Time: oneOf(s, "quick work", 0, 2*time.Millisecond, 20*time.Millisecond)}
	if topic.Options.Unordered && oneOf(s, "outlasting", false, false, true) {
		// One lease of a batch can then be lost while the others are renewed.
		topic.Events, topic.Options.Timeout = backlogBurst, 0
		topic.Do = scenarios.Work{Time: w.LockTimeout * 3 / 2, Stubborn: true}
	}
	w.Workers = between(s, 2, 3, "batching workers")
	if oneOf(s, "waiting", true, true, false) { // otherwise much of it takes the fast path
		w.JoinAt, w.Latest, topic.Delay = 500*time.Millisecond, false, 0
	}
}

func hasBacklog(w scenarios.Workload) bool {
	return len(w.Topics) > 0 && w.Topics[0].Together == backlogBurst
}

// batchSteps returns the steps at which a worker handles several attempts at once. The writes that
// take or end leases are listed more than once.
func batchSteps(topic scenarios.TopicLoad) []store.Point {
	switch {
	case topic.Do.Stubborn:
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
	step := oneOf(s, "batch step", batchSteps(topic)...)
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
