package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Independent faults almost never meet in a rare path. These generators aim at them.

// recoveries maps a step to the steps that recover from its failure.
var recoveries = map[store.Point][]store.Point{
	protocol.Publish:           {protocol.PublishVerify, protocol.PublishStamps, protocol.EventRestamp, protocol.EventDoubt},
	protocol.EventRestamp:      {protocol.EventRestamp, protocol.PublishStamps, protocol.EventSettle},
	protocol.DiscoveryLease:    {protocol.DiscoveryRelease},
	protocol.DeliveryCreate:    {protocol.DiscoveryLease, protocol.DiscoveryRelease, protocol.ReconcileAttempts, protocol.AttemptCreate},
	protocol.AttemptCreate:     {protocol.ReconcileAttempts, protocol.DiscoveryKnown},
	protocol.AttemptClaim:      {protocol.AttemptRelease, protocol.Reap},
	protocol.OrderClaim:        {protocol.AttemptRelease, protocol.OrderRelease, protocol.Reap},
	protocol.OrderHandoff:      {protocol.AttemptRelease, protocol.AttemptSucceed, protocol.AttemptVerify, protocol.Reap},
	protocol.OrderLease:        {protocol.OrderRelease},
	protocol.EventRead:         {protocol.AttemptRelease, protocol.Reap},
	protocol.AttemptHeartbeat:  {protocol.ReapScan, protocol.Reap, protocol.ReapDelivery, protocol.AttemptRetry},
	protocol.AttemptSucceed:    {protocol.AttemptVerify, protocol.ReconcileAttempts, protocol.DeliverySucceed, protocol.Reap},
	protocol.AttemptFail:       {protocol.AttemptVerify, protocol.AttemptRetry, protocol.DeliveryFail},
	protocol.DeliverySucceed:   {protocol.ReconcileAttempts, protocol.RetentionScan, protocol.KeyHeads, protocol.ReconcileChanges},
	protocol.RetentionAttempts: {protocol.RetentionScan, protocol.RetentionDelivery},
	protocol.KeyHeads:          {protocol.ReconcileChanges, protocol.AttemptCreate},
	protocol.CollectLease:      {protocol.CollectRenew, protocol.CollectRelease},
}

// followUps returns nothing, or a fault at a step that has a recovery, followed by the same fault
// again or by one in that recovery.
func followUps(s Source, t Terrain, swarm Swarm) []faults.Fault {
	how := oneOf(s, "follow-up", "none", "none", "again", "in recovery")
	if how == "none" {
		return nil
	}
	first, ok := faultAt(s, t, swarm, func(p store.Point) bool { return recoveries[p] != nil })
	if !ok {
		return nil
	}
	second := first
	if second.Occurrence++; how == "in recovery" {
		steps := recoveries[store.Point(first.Point)]
		if second, ok = faultAt(s, t, swarm, func(p store.Point) bool { return slices.Contains(steps, p) }); !ok {
			return []faults.Fault{first}
		}
	}
	return []faults.Fault{first, second}
}

// faultAt returns a random fault at an early visit of a wanted step, if its kind applies to one.
func faultAt(s Source, t Terrain, swarm Swarm, wanted func(store.Point) bool) (faults.Fault, bool) {
	fault := randomFault(s, t, swarm)
	points := []string{fault.Point}
	if fault.Point != "" && fault.Kind != faults.VisibilityGap {
		points = slices.Clone(t.pointsFor(fault.Kind))
	}
	points = slices.DeleteFunc(points, func(p string) bool { return !wanted(store.Point(p)) })
	if len(points) == 0 {
		return fault, false
	}
	fault.Process, fault.Point = faults.AnyProcess, oneOf(s, "aimed point", points...)
	fault.Occurrence = oneOf(s, "aimed occurrence", 1, 1, 2)
	return fault, true
}

// latencyAlone slows the database down from the first subscription on. Progress under latency can
// be judged only without other faults.
func latencyAlone(s Source, t Terrain) []faults.Fault {
	t.Store = scenarios.Unguarded // no failover of the guard's store
	fault, _ := faultAt(s, t, Swarm{[]faults.Kind{faults.SlowDatabase}}, func(p store.Point) bool { return p == protocol.SubscriptionFind })
	return []faults.Fault{fault}
}

// crashAtFeature returns nothing, or a crash between the two writes where a feature of the workload
// meets recovery. A uniformly random fault seldom lands there.
func crashAtFeature(s Source, w scenarios.Workload, t Terrain, swarm Swarm) []faults.Fault {
	var points []string
	hasTimeout := func(topic scenarios.TopicLoad) bool { return topic.Options.Timeout > 0 }
	if w.Guard != "" && w.Guard != scenarios.Unguarded && (w.ReplaceAt > 0 || slices.ContainsFunc(w.Topics, hasTimeout)) {
		points = append(points, protocol.Effect, protocol.HandlerEnd)
	}
	if len(w.Topics) > 0 && w.Topics[0].DelayAll {
		points = append(points, string(protocol.AttemptFail))
	}
	if len(points) == 0 || !slices.Contains(swarm.Kinds, faults.Crash) {
		return nil
	}
	return []faults.Fault{{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: oneOf(s, "feature's point", points...), Position: faults.After,
		Occurrence: oneOf(s, "feature's occurrence", 1, 1, 2), Span: oneOf(s, "downtime", 10*time.Millisecond, t.Poll),
	}}
}
