package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// mixedGroups drops the consumer group, or the topic, from each filter that isolates a process.
func mixedGroups() (all []Mutant) {
	two := func(topic scenarios.TopicLoad) scenarios.Workload {
		return scenarios.Workload{Groups: 2, Replicas: 2, Topics: []scenarios.TopicLoad{topic}}
	}
	ordered := scenarios.TopicLoad{Events: 3, Do: scenarios.Work{Time: time.Second}}
	atOnce := scenarios.TopicLoad{Events: 3, Options: unordered, Do: scenarios.Work{Time: time.Second}}
	many := atOnce
	many.Events = 20 // the first few take the fast path
	polled := two(ordered)
	polled.PollInterval = 30 * time.Second // a run that has lost an event lasts long
	// A process reaps only when its own group has locked attempts, too.
	long := scenarios.TopicLoad{Events: 3, Options: unordered, Do: scenarios.Work{Time: 50 * time.Second}}
	dies := []faults.Fault{crash(protocol.HandlerStart)}
	for _, m := range []struct {
		point    store.Point
		caught   string
		workload scenarios.Workload
		faults   []faults.Fault
	}{
		{protocol.DiscoveryKnown, "I1", polled, noNotices},
		{protocol.DiscoveryAsk, "I1", two(scenarios.TopicLoad{Events: 5, Pause: 2 * time.Second}), leaderDies},
		{protocol.AttemptClaim, "I3", two(many), nil},
		{protocol.OrderHead, "I3", two(ordered), nil},
		{protocol.ReconcileScan, "I3", two(atOnce), []faults.Fault{crash(string(protocol.AttemptSucceed))}},
		{protocol.ReapScan, "I3", two(long), dies},
		{protocol.LeftoverScan, "I3", shortRetention, leavesLeftover},
	} {
		all = append(all, Mutant{
			Name: "other-groups-" + string(m.point),
			What: "step " + string(m.point) + " does not ask which consumer group it is", Caught: m.caught,
			Workload: m.workload, Faults: m.faults, Seeds: 200,
			Command: at(withoutFilter("consumerGroup"), m.point),
		})
	}
	all[len(all)-1].Known = leftoverSeed
	disjoint := scenarios.Workload{Replicas: 2, Partial: true, Topics: []scenarios.TopicLoad{
		{Name: "a", Options: unordered, Events: 2, Do: long.Do}, {Name: "b", Options: unordered, Events: 2, Do: long.Do},
	}}
	for _, point := range []store.Point{protocol.ReapScan, protocol.ReconcileScan} {
		injected := dies
		if point == protocol.ReconcileScan {
			injected = []faults.Fault{crash(string(protocol.AttemptSucceed))}
		}
		all = append(all, Mutant{
			Name: "other-topics-" + string(point),
			What: "step " + string(point) + " does not ask to what this process has subscribed", Caught: "I3",
			Workload: disjoint, Faults: injected, Seeds: 30,
			Command: at(withoutFilter("topic"), point),
		})
	}
	return all
}

// noNotices leaves discovery to polls, which find several events at once.
var noNotices = []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}}

// leaderDies crashes the process that discovers for its group, so that others must take over.
var leaderDies = []faults.Fault{{
	Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.DeliveryCreate), Position: faults.Before, Occurrence: 5,
}}

// leavesLeftover makes the second group create a leftover attempt, and keeps it from sweeping.
var leavesLeftover = []faults.Fault{
	{
		Kind: faults.Freeze, Process: "shipping-worker-1", Point: string(protocol.ReconcileAttempts),
		Position: faults.Before, Occurrence: 1, Span: 2 * time.Minute,
	},
	{
		Kind: faults.Crash, Process: "shipping-worker-1", Point: string(protocol.AttemptCreate), Position: faults.After,
		Occurrence: 1, Span: 9 * time.Minute,
	},
}

// leftoverSeed is a schedule under which leavesLeftover does so, and the other group sweeps first.
const leftoverSeed = 11

// shortRetention removes deliveries while a process that has read them is paused.
var shortRetention = scenarios.Workload{
	Groups: 2, Replicas: 2, HistoryRetention: 2 * time.Second, StayFor: 10 * time.Minute,
	Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 6 * time.Second}}},
}
