package mutants

import (
	"time"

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
		Source: []Rewrite{
			{`is(keptUntilField, e.KeptUntil)`, `is("expiresAt", e.KeptUntil)`}, {`p.protect(groups)`, `p.protect(nil)`},
		},
	}),
	waiting("a delay", Mutant{
		Name: "pending-event-collected", What: "the collector deletes an event whose delivery is pending", Caught: "I1",
		Source: []Rewrite{{`return d.Status == Pending || d.Failed()`, `return d.Failed()`}},
	}),
	waiting("a group that is down", Mutant{
		Name: "undiscovered-event-collected", What: "the collector deletes an event that a group has yet to discover", Caught: "I1",
		Source: []Rewrite{{`isDelivered || !s.willDiscover(event)`, `isDelivered || true`}},
	}),
	waiting("a failure that is retried", Mutant{
		Name: "failed-event-collected", What: "the collector deletes the event of a failed delivery", Caught: "I1",
		Source: []Rewrite{{`return d.Status == Pending || d.Failed()`, `return d.Status == Pending`}},
	}),
	waiting("a failure that is retried", Mutant{
		Name: "failure-expires", What: "a failed delivery expires like a successful one", Caught: "I1",
		Source: []Rewrite{
			{`if last.ErrorCode != CodeSkipped {`, `if false {`}, {`case d.Failed() && !s.Replica.ExpireUnfinished:`, `case false:`},
		},
	}),
	waiting("a failure in a replica that lets it expire", Mutant{
		Name: "failure-keeps-ttl", What: "a failure keeps the TTL that another replica has given it", Caught: "I1",
		Source: []Rewrite{{`p.protectFailures(s)`, `error(nil)`}},
	}),
	waiting("a publisher that sets a TTL", Mutant{
		Name: "event-keeps-ttl", What: "an event keeps the TTL that its publisher has given it", Caught: "I1",
		Swallow: dropStep(protocol.EventKeep),
	}),
	waiting("a group that starts after its publisher", Mutant{
		Name: "first-group-skips", What: "a topic's first group begins after the events that wait for it", Caught: "I1",
		Source: []Rewrite{{`err != nil || !slices.ContainsFunc(groups,`, `err != nil || len(groups) > 0 && !slices.ContainsFunc(groups,`}},
	}),
	waiting("a failure that is dismissed", Mutant{
		Name: "finished-event-stays", What: "an event is never deleted", Caught: "I10",
		Swallow: dropStep(protocol.EventDelete),
	}),
	waiting("nothing, and then the group is retired", Mutant{
		Name: "retired-history-stays", What: "the history of a group without a replica is not deleted", Caught: "I10",
		Swallow: dropStep(protocol.RetentionScan),
	}),
	waiting("nothing, and then the group is retired", Mutant{
		Name: "last-history-stays", What: "the last deliveries of a retired group wait for its cursor", Caught: "I10",
		Source: []Rewrite{awaitCursorOfDeleted},
	}),
	waiting("a topic without a group", Mutant{
		Name: "event-without-group-collected", What: "the collector deletes an event that no group has had", Caught: "I1",
		Source: []Rewrite{{`> 0, awaitsGroup,`, `> 0, awaitsGroup && false,`}},
	}),
	{
		Name: "group-retention-ignored", What: "an event goes by its publisher's retention, although a group has a longer one",
		Caught: "I10",
		Workload: scenarios.Workload{
			PublishAt: time.Second, EventRetention: briefly, GroupRetention: 5 * time.Minute, StayFor: 2 * time.Minute,
		},
		Source: []Rewrite{{`return s.wants(event, now)`, `return false`}},
	},
	{
		Name: "marked-event-collected", What: "the collector deletes an event whose transaction has committed behind a group's cursor",
		Caught:   "I1",
		Workload: scenarios.Workload{Publishers: 2, PublishAt: time.Second, TransactionFor: 40 * time.Second, EventRetention: briefly},
		Faults: []faults.Fault{{
			Kind: faults.Crash, Process: "worker-1", Point: string(protocol.CursorSettle), Position: faults.After,
			Occurrence: 1, Span: time.Minute,
		}},
		Source: []Rewrite{{`event.Marked && s.HasEngine()`, `false`}}, Seeds: 20,
	},
	{
		Name: "expiry-of-another-group", What: "one group's ExpireUnfinished costs another its event", Caught: "I1",
		Workload: scenarios.Workload{
			Groups: 2, ExpiringGroups: true, PublishAt: time.Second, EventRetention: briefly,
			Topics: []scenarios.TopicLoad{{Do: scenarios.Work{SnoozeUntil: 2 * time.Minute}}},
		},
		Source: []Rewrite{{
			`d.holdsEvent() && !s.Replica.ExpireUnfinished`,
			`d.holdsEvent() && !slices.ContainsFunc(groups, func(g Subscription) bool { return g.Replica.ExpireUnfinished })`,
		}},
	},
	{
		Name: "leftover-stays", What: "a leftover attempt gets no TTL, and nothing finds it again", Caught: "I10",
		Workload: shortRetention, Faults: leavesLeftover, Seeds: 200,
		Source: []Rewrite{{`if why.TTL > 0 {`, `if false {`}},
	},
	{
		Name: "second-group-skips", What: "the second group of a deploy begins after the events that the first gets", Caught: "I1",
		Workload: scenarios.Workload{Groups: 2, DefaultStart: true, LaterGroupsAt: time.Minute, StayFor: 2 * time.Minute},
		Source: []Rewrite{
			{`return s.CreatedAt <= deployed`, `return true`},
			{`recent := firstStartSince(groups, deployed)`, `recent := firstStartSince(nil, deployed)`},
		},
	},
}

// briefly is a retention that ends before a poll has followed.
const briefly = 3 * time.Second

var (
	// ignoreCursor lets a delivery go while a scan can still find its event.
	ignoreCursor = Rewrite{`s.cursorOver(at).Passed(at)`, `at.EventID != ""`}
	// awaitCursorOfDeleted keeps a delivery until the cursor has passed its event, even if that is
	// gone and no scan will move the cursor.
	awaitCursorOfDeleted = Rewrite{
		`if event == nil || deadline > now {`,
		`if event == nil { event = &Event{ID: d.EventID, Sequence: d.OrderKey} }; if deadline > now {`,
	}
)

// lateDeletion holds up the collector's deletion of an event for less than slowLease, so that no
// other collector deletes the event meanwhile.
var lateDeletion = freeze(protocol.EventDelete, 90*time.Second)

const slowLease = 3 * time.Minute

// ofRetentionFences let a deletion go ahead although its documents are needed again.
var ofRetentionFences = []Mutant{
	{
		Name: "deleted-after-retry", What: "the deletion of an event does not check its date, which a retry has raised", Caught: "I1",
		Workload: scenarios.Workload{
			LockTimeout: slowLease, EventRetention: briefly,
			Topics: []scenarios.TopicLoad{{Do: scenarios.Work{SnoozeUntil: 200 * time.Second}}},
		},
		Faults: []faults.Fault{lateDeletion, {
			Kind: faults.SkipEvent, Process: faults.AnyProcess, Point: string(protocol.AttemptSnooze), Position: faults.After,
			Occurrence: 1, Span: 80 * time.Second,
		}},
		Command: at(withoutFilter("keptUntil"), protocol.EventDelete),
	},
	{
		Name: "deleted-under-new-group", What: "discovery does not keep an event that the collector is about to delete", Caught: "I1",
		Workload: scenarios.Workload{
			Groups: 2, LaterGroupsAt: 80 * time.Second, LockTimeout: slowLease, EventRetention: briefly, RunUntil: 2 * time.Minute,
			Topics: []scenarios.TopicLoad{{Events: 2, Together: 2}},
		},
		Faults: []faults.Fault{lateDeletion, {
			Kind: faults.Crash, Process: "shipping-worker-1", Point: string(protocol.DeliveryCreate), Position: faults.After,
			Occurrence: 1, Span: 2 * time.Minute,
		}},
		Swallow: dropStep(protocol.DiscoveryKeep),
	},
	{
		Name: "deleted-and-acknowledged", What: "Publish succeeds although its late event was deleted before its new stamp", Caught: "I1",
		Workload: scenarios.Workload{
			Publishers: 2, PublishAt: time.Second, ClientTimeout: scenarios.NoDeadlines, EventRetention: briefly,
			Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}},
		},
		Faults: []faults.Fault{inject(faults.VisibilityGap, protocol.Publish, 1, 40*time.Second), stall(protocol.EventRestamp, 30*time.Second)},
		Source: []Rewrite{ignoreMissingEvents, ignoreLateNotices}, Seeds: 20,
	},
	{
		Name: "forgotten-under-successor", What: "history is deleted while a takeover still needs it to tell what is finished",
		Caught:   "I11",
		Workload: scenarios.Workload{HistoryRetention: 2 * time.Second, CloseAt: 10 * time.Minute},
		Faults: []faults.Fault{
			{Kind: faults.TakeOver, Process: faults.AnyProcess, Point: string(protocol.DeliverySucceed), Position: faults.After, Occurrence: 1},
			{
				Kind: faults.Freeze, Process: "successor-1", Point: string(protocol.SubscriptionRetire), Position: faults.After,
				Occurrence: 1, Span: 2 * time.Minute,
			},
		},
		Source: []Rewrite{{`next := s.Successor; next.Group != ""`, `next := s.Successor; false`}},
	},
}
