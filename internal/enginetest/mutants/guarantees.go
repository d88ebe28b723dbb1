package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofGuarantees are bugs that break one half of a guarantee, or break it only across a takeover, an
// expiry or a renewal. Other tables have the mutants of the remaining halves.
var ofGuarantees = []Mutant{
	{
		Name: "first-attempt-not-repaired", What: "reconciliation does not create a missing first attempt", Caught: "I2",
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{crash(string(protocol.DeliveryCreate))},
		Source: []Rewrite{{`m.repairUnattempted(ctx, unattempted)`, `m.repairUnattempted(ctx, unattempted[:0])`}},
	},
	{
		Name: "discovery-not-resumed", What: "the discovery lease of a dead process is never taken over", Caught: "I2",
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{crash(string(protocol.DiscoveryLease))},
		Source: []Rewrite{{`span = min(span, max(discoverySpan,`, `span = max(time.Hour, max(discoverySpan,`}},
	},
	{
		Name: "retry-not-stored", What: "a retry counts as created, and is never sent", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Swallow: func(c store.Command) (store.Reply, bool) {
			if c.Point != protocol.AttemptRetry {
				return store.Reply{}, false
			}
			return store.Reply{Inserted: 1}, true
		},
	},
	{
		Name: "successor-drops-retry", What: "a takeover does not copy a delivery that waits for its retry", Caught: "I6",
		Workload: scenarios.Workload{ReplaceAt: 20 * time.Second, Topics: []scenarios.TopicLoad{{
			Options: engine.SubscribeOptions{RetryDelay: time.Minute}, Do: scenarios.Work{FailFirst: 1},
		}}},
		Source: []Rewrite{{`case !unfinished:`, `case !unfinished || next.Number > 1:`}},
	},
	{
		Name: "successor-starts-again", What: "a takeover counts a claimed at-most-once attempt as unfinished", Caught: "I5",
		Workload: scenarios.Workload{ReplaceAt: 2 * time.Second, Topics: []scenarios.TopicLoad{{Options: single}}},
		Faults:   []faults.Fault{crash(protocol.Effect)},
		Source:   []Rewrite{{`return last.LockToken == "" || p.Delivery != AtMostOnce`, `return true`}},
	},
	{
		Name: "successor-retries-failure", What: "a takeover counts a failed delivery as unfinished", Caught: "I4",
		Workload: scenarios.Workload{ReplaceAt: time.Second, Topics: []scenarios.TopicLoad{{
			Do: scenarios.Work{FailFirst: 1, Permanent: true},
		}}},
		Source: []Rewrite{{`finished[delivery.EventID] = !unfinished`, `finished[delivery.EventID] = !unfinished && delivery.Status != lifecycle.Error`}},
	},
	{
		Name: "successor-overlaps-lease", What: "a takeover does not wait for the handlers of the old group", Caught: "I3",
		Workload: scenarios.Workload{ReplaceAt: time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: time.Minute}}}},
		Source:   []Rewrite{{`h.topic)); len(running) == 0 {`, `h.topic)); len(running) >= 0 {`}},
	},
	{
		Name: "third-group-repeats", What: "a second takeover forgets what the first group had finished", Caught: "I11",
		Workload: scenarios.Workload{ReplaceAt: 100 * time.Millisecond, ReplaceTwice: true, PollInterval: 100 * time.Millisecond},
		Source:   []Rewrite{{`= start.Cursor, start.LegacyCursor, start.Skipped`, `= start.Cursor, start.LegacyCursor, nil`}},
	},
	{
		Name: "failure-forgotten", What: "a failed delivery expires, and a late discoverer creates it again", Caught: "I4",
		Workload: scenarios.Workload{Replicas: 2, ExpireUnfinished: true, HistoryRetention: 2 * time.Second, Topics: []scenarios.TopicLoad{{
			Options: unordered, Do: scenarios.Work{FailFirst: 1, Permanent: true},
		}}},
		Faults:  []faults.Fault{freeze(protocol.DeliveryCreate, 150*time.Second)},
		Command: at(statements(unfenced), protocol.DeliveryCreate),
	},
}

// ofLateEvents are bugs that only an event shows which becomes visible after a later one.
var ofLateEvents = []Mutant{
	{
		Name: "rescan-only-when-full", What: "an ordered topic rescans before new events only if they fill a page", Caught: "I7",
		Workload: scenarios.Workload{
			Publishers: 2, PublishAt: time.Second, Sizes: map[string]int{"seen-events": 1}, Topics: []scenarios.TopicLoad{{Events: 4}},
		},
		Faults: []faults.Fault{hideFirstEvent(500 * time.Millisecond), {Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 5, Count: 1}},
		Source: []Rewrite{{`f.needsRescan(p.Port.Now(), true)`, `f.needsRescan(p.Port.Now(), s.full)`}}, Seeds: 20,
	},
	{
		Name: "mixed-batch-not-restamped", What: "a slow batch gets no new stamps if one of its events has a key", Caught: "I1",
		Workload: scenarios.Workload{
			Publishers: 2, ClientTimeout: scenarios.NoDeadlines, PublishAt: time.Second, KeyedEven: true, Sizes: map[string]int{"seen-events": 1},
			Topics: []scenarios.TopicLoad{{Events: 4, Together: 2}},
		},
		Faults: append([]faults.Fault{hideFirstEvent(30 * time.Second)}, noNotices...),
		Source: []Rewrite{{`!isQuick && len(unkeyed) > 0`, `!isQuick && len(keys) == 0`}}, Seeds: 20,
	},
}

func hideFirstEvent(span time.Duration) faults.Fault {
	return faults.Fault{
		Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish), Position: faults.Before,
		Occurrence: 1, Span: span,
	}
}

// ofTimers are bugs that only a timer of several leases shows.
var ofTimers = []Mutant{
	{
		Name: "deadline-after-order-renewal", What: "a heartbeat counts its deadline from after the renewal of the ordering lease",
		Caught: "I3",
		Workload: scenarios.Workload{
			Replicas: 2, PollInterval: time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 90 * time.Second}}},
		},
		Faults: []faults.Fault{
			{
				Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.OrderHeartbeat),
				Position: faults.Unanswered, Occurrence: 1, Span: 7 * time.Second,
			},
			{
				Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.OrderHeartbeat),
				Position: faults.Before, Occurrence: 2, Span: time.Minute,
			},
		},
		Source: []Rewrite{{`held, err = x.renewOrder()`, `held, err = x.renewOrder(); sent = x.Now()`}},
	},
	{
		Name: "timeout-restarts-at-renewal", What: "a timeout that is longer than the lease never ends", Caught: "I14",
		Workload: longTimeout,
		Source:   []Rewrite{{`switch left := timeout - spent; {`, `switch left := timeout - min(spent, w.LockTimeout); {`}},
	},
	{
		Name: "timeout-capped-by-lease", What: "a timeout ends after one lease at the latest", Caught: "I14",
		Workload: longTimeout,
		Source:   []Rewrite{{`x.await(cancel, timeout, clock)`, `x.await(cancel, min(timeout, x.LockTimeout), clock)`}},
	},
}

var longTimeout = scenarios.Workload{Topics: []scenarios.TopicLoad{{
	Options: engine.SubscribeOptions{Timeout: 75 * time.Second, MaxRetries: engine.NoRetries},
	Do:      scenarios.Work{Time: 150 * time.Second},
}}}
