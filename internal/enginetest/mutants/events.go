package mutants

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofEvents are bugs that lose events, or misreport a publication or subscription.
var ofEvents = []Mutant{
	{
		Name: "scan-skips-first", What: "discovery skips the oldest event of a batch, and does not rescan", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 2, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 3}}},
		Faults:   []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		Reply: func(c store.Command, r store.Reply) store.Reply {
			isEvent := func(found bson.D) bool { return !document.Has(found, "eventId") }
			switch first := slices.IndexFunc(r.Documents, isEvent); {
			case (c.Point == protocol.DiscoveryScan || c.Point == protocol.ReconcileScan) && first >= 0 && first+1 < len(r.Documents):
				r.Documents = slices.Delete(r.Documents, first, first+1)
			case c.Point == protocol.DiscoveryLate:
				r.Documents = nil // nor does it rescan
			}
			return r
		},
	},
	{
		Name: "publish-stores-nothing", What: "a publication is an update instead of an upsert, and stores nothing", Caught: "I1",
		Command: at(func(c store.Command) store.Command { c.Upsert = false; return c }, protocol.Publish),
	},
	{
		Name: "publish-fails-in-vain",
		What: "a publisher gets an error although its event is stored and nothing went wrong", Caught: "I17",
		Workload: scenarios.Workload{CloseAt: time.Minute}, // it is published again every second
		Source:   []Rewrite{{`.Sequence, reply.Time, err`, `.Sequence, reply.Time, errors.Join(err, process.ErrLeaseLost)`}},
	},
	{
		Name: "transaction-stores-nothing", What: "an event that is published in a transaction is not stored", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 2, TransactionFor: time.Second},
		Source:   []Rewrite{{`Update: upsert.Update, Upsert: true,`, `Update: upsert.Update,`}},
	},
	{
		Name: "write-concern-one",
		What: "the write concern is not pinned: a publication is acknowledged that a failover rolls back", Caught: "I1",
		Source: []Rewrite{{`writeconcern.Majority()`, `writeconcern.W1()`}}, Package: "engine/store/mongostore",
		Workload: scenarios.Workload{Through: scenarios.ThroughDriver},
		Faults: []faults.Fault{{
			Kind: faults.Rollback, Process: "publisher", Point: string(protocol.Publish), Position: faults.Before,
			Occurrence: 1, Span: 5 * time.Second,
		}},
	},
	{
		Name: "cursor-first", What: "the cursor moves before the events are materialized", Caught: "I1",
		// Polling finds the events when they are older than the visibility window. The lease of the
		// first batch is a write that the scan for the second one can rely on: the cursor may move
		// over it at once.
		Workload: scenarios.Workload{
			Replicas: 2, PublishAt: time.Second, PollInterval: 20 * time.Second, DiscoveryBatch: 4,
			Topics: []scenarios.TopicLoad{{Events: 5}},
		},
		Faults: []faults.Fault{
			{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All},
			crash(string(protocol.CursorAdvance)),
		},
		Source: []Rewrite{{
			`if err := p.Port.Materialize(`,
			`if target != lease.Cursor { _ = p.Port.Advance(target) }; if err := p.Port.Materialize(`,
		}},
	},
	{
		Name: "no-horizon", What: "the cursor moves to the newest event that is visible", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 2, Publishers: 2},
		Source:   []Rewrite{{`if !s.rescanned && len(f.Seen) > 0`, `if false`}, {`covered && old`, `covered && (true || old)`}},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 2 * time.Second,
		}},
	},
	{
		Name: "transaction-trusted",
		What: "an event that is published in a transaction is trusted to become visible at once", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 2, Publishers: 2, TransactionFor: 20 * time.Second, Topics: []scenarios.TopicLoad{
			{Events: 3, Pause: 5 * time.Second},
		}},
		Source: []Rewrite{{`fields = append(fields, isMarked)`, ``}},
		// or the change stream would expose it
		Faults: []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
	},
	{
		Name: "late-answer-trusted", What: "a publisher does not check the delay between its event's stamp and write", Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}},
		},
		Source: []Rewrite{
			{`p.write(sent, visible).IsLate(stamp)`, `p.write(sent, visible).IsLate(stamp) && false`},
			ignoreLateNotices,
		},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
		}},
	},
	{
		Name: "no-audit", What: "only its notification finds a late event whose publisher has died", Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 3, Pause: 5 * time.Second}},
		},
		// It opens no change stream, which saves the third fault that would drop the notification.
		Source: []Rewrite{
			{`p.queueAudits(topics)`, ``},
			{`var progressed time.Duration`, `var progressed time.Duration; if true { return }`},
		},
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish), Position: faults.Before,
				Occurrence: 1, Span: 20 * time.Second,
			},
			{
				Kind: faults.Crash, Process: "publisher", Point: string(protocol.EventRestamp), Position: faults.Before,
				Occurrence: 1, Span: time.Second,
			},
		},
	},
	{
		Name: "one-new-stamp", What: "an event that became visible late is restamped, and the new stamp is not checked",
		Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 12, Pause: 5 * time.Second}},
		},
		Source: []Rewrite{{`!p.write(sent, reply.Time).IsLate(stamp) {`, `sent >= 0 {`}, ignoreLateNotices},
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish), Position: faults.Before,
				Occurrence: 1, Span: 20 * time.Second,
			},
			{
				Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.EventRestamp), Position: faults.Before,
				Occurrence: 1, Span: 20 * time.Second,
			},
		},
	},
	{
		Name: "latest-by-stamp", What: "a Latest group starts after the newest visible stamp", Caught: "I1",
		Workload: scenarios.Workload{
			Latest: true, JoinAt: 1500 * time.Millisecond, PublishAt: time.Second, Publishers: 2,
			Topics: []scenarios.TopicLoad{{Events: 3, Pause: time.Second}},
		},
		Source: []Rewrite{{`is("$lt", f.value(until))`, `is("$gte", f.value(until))`}},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 2 * time.Second,
		}},
	},
	{
		Name: "legacy-trusted", What: "the cursor moves to the newest legacy event, as if publishers had one clock", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 2, Publishers: 2, LegacyPublishers: 2},
		Source:   []Rewrite{{`old = event.CreatedAt < WindowStart(s.now(), f.LegacyWindow).CreatedAt`, `old = true`}},
		Faults: []faults.Fault{
			{
				Kind: faults.SetClock, Process: "publisher", Point: string(protocol.ListCollections),
				Position: faults.Before, Occurrence: 1, Span: -5 * time.Minute,
			},
			{
				Kind: faults.Freeze, Process: "publisher", Point: string(protocol.Publish), Position: faults.Before,
				Occurrence: 1, Span: time.Minute,
			},
		},
	},
	{
		Name: "scan-age-ignored", What: "the cursor moves by a scan that was made long before its lease", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 1, Publishers: 2},
		Source: []Rewrite{{
			`target := f.safeCursor`,
			`s.Horizon.T = p.Port.Clock().Horizon().T + uint32((p.Port.Now() - s.Began).Seconds()); target := f.safeCursor`,
		}},
		Seeds: 200,
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher-2", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 1, Span: 4 * time.Second,
			},
			{
				Kind: faults.Freeze, Process: "worker-1", Point: string(protocol.DiscoveryScan),
				Position: faults.Unanswered, Occurrence: 1, Span: 30 * time.Second,
			},
		},
	},
	{
		Name: "lag-ignored", What: "the cursor moves by a read that replication kept behind the clock", Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 1, Publishers: 2,
			Topics: []scenarios.TopicLoad{{Events: 2, Pause: 3500 * time.Millisecond, Options: unordered}},
		}, Seeds: 20,
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher-2", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 1, Span: 4 * time.Second,
			},
			{
				Kind: faults.Lag, Process: "publisher", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 2, Span: 20 * time.Second,
			},
		},
		Source: []Rewrite{{
			`BeginScan(p.Now(), &p.clock)`,
			`BeginScan(p.Now(), &discovery.Clock{Time: bson.Timestamp{T: uint32(p.Host.Now().Unix())}})`,
		}},
	},
	{
		Name: "policy-set-back", What: "a replica with an older policy replaces the newer one", Caught: "I17",
		Workload: scenarios.Workload{Replicas: 2, Upgrade: true, LeaveAt: time.Second, PublishAt: time.Minute},
		Source:   []Rewrite{{`case wanted.Version < stored.Policy.Version:`, `case false:`}},
	},
	{
		Name: "subscribed-twice",
		What: "a process can subscribe again to a topic that it has: the new handler replaces the old one", Caught: "I17",
		Workload: scenarios.Workload{Replicas: 1, Audit: true, PublishAt: time.Minute},
		Source:   []Rewrite{{`if topic.Subscribed || topic.subscribing {`, `if topic.subscribing {`}},
	},
	{
		Name: "latest-from-the-start", What: "a new Latest group gets all earlier events", Caught: "I17",
		Workload: scenarios.Workload{Replicas: 1, Latest: true, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 2}}},
		Source:   []Rewrite{{`created.Skipped = append(created.Skipped, recent...)`, `_ = recent`}},
	},
	{
		Name: "beginning-forgotten", What: "a deleted subscription is restored without the events that its group skips",
		Caught: "I17",
		Workload: scenarios.Workload{
			Replicas: 2, Latest: true, JoinAt: time.Second, PollInterval: time.Second,
			Topics: []scenarios.TopicLoad{{Events: 4, Pause: 700 * time.Millisecond}},
		},
		Source: []Rewrite{{` Skipped: topic.skipped,`, ``}},
		Faults: []faults.Fault{
			{
				Kind: faults.DeleteSubscriptions, Process: faults.AnyProcess, Point: string(protocol.DiscoveryLegacy),
				Position: faults.After, Occurrence: 1,
			},
			{
				Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.SubscriptionCreate),
				Position: faults.After, Occurrence: 2, Span: time.Second,
			},
		},
	},
	{
		Name: "latest-from-a-transaction", What: "a new Latest group gets an earlier event of a long transaction", Caught: "I17",
		Workload: scenarios.Workload{Replicas: 1, Latest: true, TransactionFor: 7 * time.Second, JoinAt: 8 * time.Second},
		Source:   []Rewrite{{`stamper, lifecycle.DecodeEvents(reply.Documents),`, `stamper, nil,`}},
	},
	{
		Name: "settled-and-restamped",
		What: "an event gets a new stamp although another process has confirmed its stamp", Caught: "I17",
		Workload: scenarios.Workload{
			Replicas: 2, Groups: 2, Latest: true, TransactionFor: 100 * time.Millisecond, JoinAt: 8 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 3}},
		},
		Source: []Rewrite{{`is("sequence", stamp), isMarked}`, `is("sequence", stamp)}`}},
		Faults: []faults.Fault{inject(faults.Stall, protocol.EventRestamp, 4, time.Second)}, Seeds: 100, Known: 3,
	},
	{
		Name: "earliest-from-now", What: "a new Earliest group starts at the latest event, and stores that policy", Caught: "I1",
		Workload: scenarios.Workload{Replicas: 1, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 2}}},
		Source:   []Rewrite{{`if wanted.OffsetReset != lifecycle.Earliest {`, `if true {`}},
	},
	{
		Name: "old-options-told", What: "a replica with an older policy gets its own options, not those in force", Caught: "I17",
		Workload: scenarios.Workload{Replicas: 2, Upgrade: true, LeaveAt: time.Second, PublishAt: time.Minute},
		Source:   []Rewrite{{`s.options.adopt(s.topic.RetryPolicy())`, ``}},
	},
	{
		Name: "stored-and-failed",
		What: "a publication whose reply was lost, and which is sent again, fails because it is stored", Caught: "I17",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`err = p.Run(ctx, p.Commands.AwaitPublished(`, `_ = p.Run(ctx, p.Commands.AwaitPublished(`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.Publish),
			Position: faults.Unanswered, Occurrence: 1,
		}},
	},
	{
		Name: "together-and-failed",
		What: "events that are published together, and sent again, fail because they are stored", Caught: "I17",
		Workload: topics(scenarios.TopicLoad{Events: 3, Together: 3, Options: unordered}),
		Source:   []Rewrite{{`if !store.IsDuplicateKey(duplicate) {`, `if true {`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.Publish),
			Position: faults.Unanswered, Occurrence: 1,
		}},
	},
	{
		Name: "together-and-late", What: "PublishAll does not check that its events became visible in time", Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, ClientTimeout: scenarios.NoDeadlines, Topics: []scenarios.TopicLoad{{Events: 6, Together: 2, Pause: 5 * time.Second}},
		},
		Source: []Rewrite{{`return !write.IsLate(event.Sequence)`, `return true`}, ignoreLateNotices},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
		}},
	},
	{
		Name:   "together-unmarked",
		What:   "events that are published together in a transaction get no mark: cursors pass them before they are visible",
		Caught: "I1",
		Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, TransactionFor: 20 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 4, Together: 2, Pause: 5 * time.Second}},
		},
		Source: []Rewrite{{`inTransaction || message.Key != ""`, `message.Key != ""`}},
		Faults: []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		// or the change stream would expose it
	},
}
