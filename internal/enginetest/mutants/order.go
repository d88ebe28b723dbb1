package mutants

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofOrder are bugs in ordering, fairness and latency.
var ofOrder = []Mutant{
	{
		Name: "loss-by-error", What: "a handler that returns ErrLeaseLost counts as a lost lease", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1, Misleading: true}}),
		Source: []Rewrite{{
			`return handler(ctx, event, x.attempt)`,
			`err := handler(ctx, event, x.attempt); if errors.Is(err, process.ErrLeaseLost) { x.state.on(leaseGone) }; return err`,
		}},
	},
	{
		Name: "old-policy-kept", What: "a replica uses its cached policy although the group has a newer one", Caught: "I6",
		Workload: scenarios.Workload{
			Replicas: 2, Upgrade: true, UpgradeAt: 100 * time.Millisecond,
			Topics: []scenarios.TopicLoad{{
				Options: engine.SubscribeOptions{MaxRetries: 2, RetryDelay: 2 * time.Second, RetryMultiplier: 2},
				Do:      scenarios.Work{FailFirst: 9},
			}},
		},
		Source: []Rewrite{{`if topic.Policy.Delivery == lifecycle.AtMostOnce {`, `if true {`}},
	},
	{
		Name: "legacy-left",
		What: "a worker leaves legacy events to the holder of the discovery lease, who scans for others", Caught: "I8",
		Workload: scenarios.Workload{Replicas: 2, Publishers: 2, LegacyPublishers: 1},
		Source:   []Rewrite{{`topic.Scans.LegacyBlocked = true`, `return`}, noNoticeDelay}, Seeds: 2000,
	},
	{
		Name: "full-of-known", What: "a page of events that others have discovered counts as the last page", Caught: "I8",
		Workload: scenarios.Workload{
			Replicas: 2, Workers: 1, DiscoveryBatch: 2, RollAt: 500 * time.Millisecond, PollInterval: 3 * time.Second,
			LegacyPublishers: 2, LegacyWindow: 15 * time.Minute, Publishers: 2,
			Topics: []scenarios.TopicLoad{{Events: 2, Pause: 700 * time.Millisecond}},
		},
		Source: []Rewrite{{`return s.full && dropped,`, `return s.full && dropped && false,`}}, Seeds: 2000,
	},
	{
		Name: "legacy-hurried", What: "discovery retries without backoff after a scan for legacy events failed", Caught: "I8",
		Workload: scenarios.Workload{LegacyPublishers: 1},
		Source:   []Rewrite{{"if more {\n\t\t\tp.hints.ScanNow,", `if more || err != nil { p.hints.ScanNow,`}},
		Faults: []faults.Fault{{
			Kind: faults.Refuse, Process: faults.AnyProcess, Point: string(protocol.DeliveryCreate),
			Position: faults.Before, Occurrence: 1, Span: 5 * time.Second,
		}},
	},
	{
		Name: "notice-forgotten", What: "a straggler that the change stream shows waits for the next scan", Caught: "I8",
		Workload: scenarios.Workload{
			Replicas: 1, Publishers: 2, LegacyPublishers: 2, PublishAt: time.Second,
			Topics: []scenarios.TopicLoad{{Events: 10, Options: unordered}},
		},
		Seeds:  100,
		Source: []Rewrite{{`|| f.noticedStraggler()`, `|| f.noticedStraggler() && false`}},
	},
	{
		Name: "number-skipped", What: "the next attempt's number is one too high", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Command: at(func(c store.Command) store.Command {
			n, _ := document.Get(c.Documents[0], "attempt").(int64)
			c.Documents = []bson.D{set(c.Documents[0], "attempt", n+1)}
			return c
		}, protocol.AttemptRetry),
	},
	{
		Name: "retry-too-early", What: "an attempt is claimed before it is due", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{
			Events: 6, Together: 6,
			Options: engine.SubscribeOptions{Unordered: true, RetryDelay: 10 * time.Second}, Do: scenarios.Work{FailFirst: 1},
		}),
		Command: at(withoutFilter("$expr"), protocol.AttemptClaim),
	},
	{
		Name: "head-skipped", What: "an ordered topic runs the next event while the head waits for its retry", Caught: "I7",
		Workload: topics(scenarios.TopicLoad{Events: 2, Do: scenarios.Work{FailFirst: 1}}), Seeds: 50,
		Command: at(withoutFilter("deliveryId"), protocol.OrderClaim),
	},
	{
		Name: "attempt-outlives-order",
		What: "the lease of an ordered attempt is renewed for longer than the ordering lease", Caught: "I7",
		Workload: scenarios.Workload{
			Replicas: 2, LegacyPublishers: 1, Topics: []scenarios.TopicLoad{{Events: 2, Do: scenarios.Work{Time: time.Minute}}},
		},
		Seeds: 500,
		Faults: []faults.Fault{
			{
				Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.OrderHeartbeat),
				Position: faults.Unanswered, Occurrence: 1, Span: 7 * time.Second,
			},
			{
				Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
				Position: faults.After, Occurrence: 1, Span: 30 * time.Second,
			},
		},
		Command: at(func(c store.Command) store.Command {
			renewed, _ := document.Get(c.Pipeline[0], "$set").(bson.D)
			end := bson.D{{Key: "$add", Value: bson.A{"$$NOW", (30 * time.Second).Milliseconds()}}}
			return withPipeline(c, bson.D{{Key: "$set", Value: replaced(renewed, "lockedUntil", end)}})
		}, protocol.AttemptHeartbeat),
	},
	{
		Name: "head-left", What: "two replicas each leave the head of an ordered topic to the other", Caught: "I8",
		Workload: scenarios.Workload{
			Replicas: 2, Workers: 1, PollInterval: 3 * time.Second, HistoryRetention: engine.KeepForever,
			Topics: []scenarios.TopicLoad{{Events: 1, Do: scenarios.Work{Publish: 3}}},
		},
		Seeds: 200,
		Source: []Rewrite{
			{`if found.ready`, `if false && found.ready`},
			noNoticeDelay,
			noRescan,
			// Two short delays widen the race.
			{`ids := lifecycle.Map(deliveries,`, `_ = m.Host.Sleep(m.Context, 5e6); ids := lifecycle.Map(deliveries,`},
			{
				`e.Report(e.leases.Release(`,
				`if head != nil { _ = e.Host.Sleep(e.Context, 2*batchDelay) }; e.Report(e.leases.Release(`,
			},
		},
	},
	{
		Name: "late-ones-last", What: "an ordered topic does not scan for late events before it continues", Caught: "I7",
		Workload: scenarios.Workload{Replicas: 1, Publishers: 2, Topics: []scenarios.TopicLoad{{Events: 2}}},
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 1, Span: 10 * time.Millisecond,
			},
			{Kind: faults.Drop, Process: "worker-1", Occurrence: 3, Count: 1},
		},
		Source: []Rewrite{{`urgent := hasFresh`, `urgent := false && hasFresh`}},
	},
	{
		Name: "success-rows-ignored", What: "reconciliation does not see successful attempts", Caught: "I2",
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{crash(string(protocol.AttemptSucceed))},
		Reply: replies(hiding("success"), protocol.ReconcileAttempts),
	},
	{
		Name: "error-rows-ignored", What: "reconciliation does not see failed attempts", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Faults:   []faults.Fault{crash(string(protocol.AttemptFail))},
		Reply:    replies(hiding("error"), protocol.ReconcileAttempts),
	},
	{
		Name: "never-reaps", What: "expired leases are never reaped", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{crash(protocol.HandlerStart)},
		Swallow: func(c store.Command) (store.Reply, bool) { return store.Reply{}, c.Point == protocol.Reap },
	},
	{
		Name: "never-redated", What: "an attempt without a delay waits for a date from before the clock was set back", Caught: "I8",
		Workload: scenarios.Workload{Workers: 1, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
			Events: 3, Together: 3, Options: unordered, Do: scenarios.Work{Time: 3 * time.Second},
		}}},
		Faults:  []faults.Fault{inject(faults.ClockBack, protocol.Publish, 1, 10*time.Minute)},
		Swallow: dropStep(protocol.AttemptRedate),
	},
	{
		Name: "order-lease-kept", What: "the ordering lease is not released after an event", Caught: "I8",
		Workload: topics(scenarios.TopicLoad{Events: 2}), Seeds: 20,
		Swallow: func(c store.Command) (store.Reply, bool) {
			return store.Reply{Matched: 1}, c.Point == protocol.OrderRelease
		},
	},
	{
		Name: "no-pause-after-errors", What: "a worker tries again at once after an error", Caught: "I8",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`first := max(MinPause`, `return; first := max(MinPause`}},
		Faults: append([]faults.Fault{{
			Kind: faults.Refuse, Process: faults.AnyProcess, Point: string(protocol.EventRead),
			Position: faults.Before, Occurrence: 1, Span: 5 * time.Second,
		}}, noNotices...),
	},
	{
		Name: "one-timer", What: "only the earliest of several retries is timed", Caught: "I8",
		Workload: scenarios.Workload{Replicas: 1, PollInterval: 5 * time.Minute, Topics: []scenarios.TopicLoad{
			{Events: 3, Pause: 300 * time.Millisecond, Options: unordered, Do: scenarios.Work{FailFirst: 1}},
		}},
		Source: []Rewrite{{`due := timer{`, `if len(p.timers) > 0 { return }; due := timer{`}},
	},
	{
		Name: "skipped-topic-forgotten", What: "a topic that had no free slot is not tried again", Caught: "I8",
		Workload: scenarios.Workload{Replicas: 1, PollInterval: time.Minute, Topics: []scenarios.TopicLoad{{
			Events: 6, Do: scenarios.Work{Time: time.Second}, Options: engine.SubscribeOptions{Unordered: true, MaxConcurrency: 1},
		}}},
		Source: []Rewrite{{`slots > 0 && hints.passedOver {`, `false {`}}, Seeds: 50,
	},
	{
		Name: "ticket-forgets", What: "a claim that found nothing hides what became claimable while it was in flight", Caught: "I8",
		// Transactions keep the events off the fast path.
		Workload: scenarios.Workload{
			Replicas: 2, Workers: 1, TransactionFor: time.Millisecond, PollInterval: time.Minute,
			Topics: []scenarios.TopicLoad{{Events: 2, Pause: time.Millisecond, Options: unordered}},
		},
		Source: []Rewrite{
			{`w.known = w.known[max(0, len(w.known)-(w.added-t.added)):]`, `w.known = nil`},
			noNoticeDelay,
			noRescan,
		}, Seeds: 300,
	},
	{
		Name: "slot-after-claim", What: "a concurrency slot is counted only after the claim was answered", Caught: "I9",
		Workload: topics(scenarios.TopicLoad{
			Events: 8, Do: scenarios.Work{Time: time.Second},
			Options: engine.SubscribeOptions{Unordered: true, MaxConcurrency: 1},
		}),
		Seeds:  50,
		Source: []Rewrite{{`topic.Running++`, `defer func() { topic.Running++ }()`}},
	},
	{
		Name: "no-rotation", What: "topics are always served in the same order", Caught: "I12",
		Workload: scenarios.Workload{Replicas: 1, Workers: 1, Topics: []scenarios.TopicLoad{
			{
				Name: "hopeless", Events: 2, Do: scenarios.Work{Time: time.Second, FailFirst: 1000},
				Options: engine.SubscribeOptions{Unordered: true, MaxRetries: 60, RetryDelay: engine.NoDelay, RetryMultiplier: 1},
			},
			{Name: "healthy", Options: unordered},
		}},
		Source: []Rewrite{{`*rotation++`, ``}, {`slices.Index(topics, t.topic)`, `slices.Index(topics, nil)`}},
	},
	{
		Name: "shared-rotation", What: "the loops share one rotation of the topics, and fall into step", Caught: "I12",
		Workload: scenarios.Workload{Replicas: 1, Workers: 1, PollInterval: 20 * time.Second, Topics: []scenarios.TopicLoad{
			{Name: "busy", Events: 5, Options: unordered, Do: scenarios.Work{Time: 200 * time.Millisecond, Publish: 30}},
			{Name: "quiet", Events: 3, Options: unordered},
		}},
		Faults: []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		Source: []Rewrite{{`&p.topics.PollerRotation`, `&p.topics.WorkerRotation`}}, Seeds: 20,
	},
	{
		Name: "newest-first", What: "the newest due attempt is claimed first: under load the old ones starve", Caught: "I12",
		Workload: scenarios.Workload{Replicas: 1, Workers: 1, Topics: []scenarios.TopicLoad{
			{Events: 8, Pause: 100 * time.Millisecond, Options: unordered, Do: scenarios.Work{Time: 2 * time.Second}},
		}},
		Source: []Rewrite{{
			`Sort: byDueDate, Hint: IndexClaimable, NoRetry`,
			`Sort: bson.D{is("nextAttemptAt", int32(-1))}, NoRetry`,
		}},
	},
	{
		Name: "place-forgotten",
		What: "an event that gets a new stamp loses its position in an ordered topic for groups that come later", Caught: "I7",
		Workload: restampedEvents,
		Source:   []Rewrite{{`bson.D{stampNow, is("$min", bson.D{is("firstSequence", old)})}`, `bson.D{stampNow}`}}, Seeds: 200,
	},
	{
		Name: "moved-away",
		What: "a full batch is delivered before an event that is ordered before it, and whose stamp comes later", Caught: "I7",
		Workload: restampedEvents,
		Source:   []Rewrite{{`!p.Scan.full && !p.raced {`, `true {`}}, Seeds: 200,
	},
}
