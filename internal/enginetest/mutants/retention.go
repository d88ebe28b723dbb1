package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// waiting gives a mutant the workload in which work waits for that reason.
func waiting(reason string, m Mutant) Mutant {
	wait := WaitFor(reason)
	m.Workload, m.Faults = wait.Workload, wait.Faults
	return m
}

// ofRetention lose an event without any fault, or keep a finished one.
var ofRetention = []Mutant{
	waiting("a pause", Mutant{
		Name: "waiting-event-expires", What: "every event gets a TTL, which nothing removes", Caught: "I1",
		Source: []Rewrite{{`event.Expires = p.ExpireUnfinished`, `event.Expires = true`}, {`if len(protected) > 0 {`, `if false {`}},
	}),
	waiting("a delay", Mutant{
		Name: "pending-event-collected", What: "the collector deletes an event whose delivery is pending", Caught: "I1",
		Source: []Rewrite{{`return d.Status == Pending || d.Failed()`, `return d.Failed()`}},
	}),
	waiting("a group that is down", Mutant{
		Name: "undiscovered-event-collected", What: "the collector deletes an event that a group has yet to discover", Caught: "I1",
		Reply: replies(func(r store.Reply) store.Reply { return store.Reply{Time: r.Time} }, protocol.SubscriptionGroups),
	}),
	waiting("a failure that is retried", Mutant{
		Name: "failed-event-collected", What: "the collector deletes the event of a failed delivery", Caught: "I1",
		Source: []Rewrite{{`return d.Status == Pending || d.Failed()`, `return d.Status == Pending`}},
	}),
	waiting("a failure that is retried", Mutant{
		Name: "failure-expires", What: "a failed delivery expires like a successful one", Caught: "I1",
		Source: []Rewrite{
			{`FailDelivery(failed, !m.ExpireUnfinished)`, `FailDelivery(failed, false)`},
			{` && (!delivery.Failed() || r.ExpireUnfinished)`, ``}, {`if len(protected) > 0 {`, `if false {`},
		},
	}),
	waiting("a failure in a replica that lets it expire", Mutant{
		Name: "failure-keeps-ttl", What: "a failure keeps the TTL that another replica has given it", Caught: "I1",
		Source: []Rewrite{{`c.protectFailures(work.Failures)`, `c.protectFailures(nil)`}},
	}),
	waiting("a publisher that sets a TTL", Mutant{
		Name: "event-keeps-ttl", What: "an event keeps the TTL that its publisher has given it", Caught: "I1",
		Swallow: dropStep(protocol.EventKeep),
	}),
	waiting("a group that starts after its publisher", Mutant{
		Name: "first-group-skips", What: "a topic's first group begins after the events that wait for it", Caught: "I1",
		Source: []Rewrite{{`case len(groups) > 0:`, `case len(groups) >= 0:`}},
	}),
	waiting("a failure that is dismissed", Mutant{
		Name: "finished-event-stays", What: "an event is never deleted", Caught: "I10",
		Swallow: dropStep(protocol.EventDelete),
	}),
	waiting("nothing, and then the group is retired", Mutant{
		Name: "retired-history-stays", What: "only a group's own replicas delete its history", Caught: "I10",
		Swallow: dropStep(protocol.RetentionReview),
	}),
	waiting("nothing, and then the group is retired", Mutant{
		Name: "last-history-stays", What: "the cursor of a retired group stays in front of its last deliveries", Caught: "I10",
		Swallow: dropStep(protocol.CursorSettle),
	}),
	{
		Name: "review-passes-event", What: "a collector moves a retired group's cursor past an event that it has not discovered", Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, Deploy: true, RollAt: 2 * time.Second, HistoryRetention: time.Hour, EventRetention: time.Hour,
			PollInterval: 13 * time.Hour, RunUntil: 3 * day, CloseAt: 3 * day,
		},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: faults.AnyProcess, Point: string(protocol.Publish), Position: faults.Before,
			Occurrence: 1, Span: 3 * time.Second,
		}},
		Source: []Rewrite{{`return event.Passed(stored.Position())`, `return stored.ID == ""`}},
	},
}
