package mutants

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofLeases are bugs in leases and fencing.
var ofLeases = []Mutant{
	notUnique(Mutant{
		Name: "delivery-not-unique",
		What: "the unique index on group and event is missing, and a late discoverer is not refused", Caught: "I2",
		Command: at(statements(func(s store.Statement) store.Statement {
			s = unfenced(s) // and the upsert never matches the existing delivery
			s.Filter = bson.D{
				{Key: "consumerGroup", Value: "billing"}, {Key: "eventId", Value: document.Get(s.Filter, "eventId")},
				{Key: "never", Value: bson.D{{Key: "$exists", Value: true}}},
			}
			return s
		}), protocol.DeliveryCreate),
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{freeze(protocol.DeliveryCreate, 40*time.Second)},
	}, "pulse_deliveries_group_event_unique"),
	notUnique(Mutant{
		Name: "retry-not-unique", What: "the unique index on delivery and attempt is missing when the retry is created",
		Caught:   "I2",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Faults:   []faults.Fault{stall(protocol.AttemptRetry, 10*time.Second)},
	}, "pulse_history_delivery_attempt_unique"),
	{
		Name: "success-without-token", What: "the fencing token is dropped from the filter that records success", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 5 * time.Second}}),
		Faults:   []faults.Fault{unlock},
		Command:  at(withoutFilter("lockToken"), protocol.AttemptSucceed),
	},
	{
		Name: "error-without-token", What: "the fencing token is dropped from the filter that records a failure", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 5 * time.Second, FailFirst: 1}}),
		Faults:   []faults.Fault{unlock},
		Command:  at(withoutFilter("lockToken"), protocol.AttemptFail),
	},
	{
		Name: "heartbeat-without-token", What: "the fencing token is dropped from the filter that renews the lease", Caught: "I3",
		Workload: scenarios.Workload{Replicas: 2, Workers: 1, Topics: []scenarios.TopicLoad{
			{Options: unordered, Do: scenarios.Work{Time: 25 * time.Second}},
		}},
		Faults:  []faults.Fault{unlock},
		Command: at(withoutFilter("lockToken"), protocol.AttemptHeartbeat),
	},
	{
		Name: "claim-on-one-member",
		What: "the write concern is not pinned: a handler starts on a claim that a failover rolls back", Caught: "I3",
		Source: []Rewrite{{`writeconcern.Majority()`, `writeconcern.W1()`}}, Package: "engine/store/mongostore",
		Workload: scenarios.Workload{Replicas: 2, Through: scenarios.ThroughDriver, Topics: []scenarios.TopicLoad{
			{Options: unordered, Do: scenarios.Work{Time: 20 * time.Second}},
		}},
		Faults: []faults.Fault{{
			Kind: faults.Rollback, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Before, Occurrence: 1, Span: 5 * time.Second,
		}},
	},
	{
		Name: "no-margin", What: "a worker with a slow clock uses its lease without a safety margin", Caught: "I3",
		Workload: scenarios.Workload{Replicas: 2, LockTimeout: 2 * time.Minute, Topics: []scenarios.TopicLoad{
			{Options: unordered, Do: scenarios.Work{Time: 10 * time.Minute}},
		}},
		Source: []Rewrite{{`- span/10`, ``}},
		Faults: []faults.Fault{
			{
				Kind: faults.Drift, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
				Position: faults.Before, Occurrence: 1, Span: -5 * time.Minute,
			},
			inject(faults.Partition, protocol.AttemptHeartbeat, 1, 5*time.Minute),
		},
	},
	{
		Name: "lease-from-the-answer", What: "a lease is timed from the reply to a heartbeat, not from its request", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 4 * time.Minute}}),
		Source:   []Rewrite{{`x.deadline = lease.Deadline(sent,`, `_, x.deadline = sent, lease.Deadline(x.Now(),`}},
		Faults: []faults.Fault{
			{
				Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
				Position: faults.Unanswered, Occurrence: 1, Span: 7 * time.Second,
			},
			{
				Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
				Position: faults.Before, Occurrence: 2, Span: 2 * time.Minute,
			},
		},
	},
	{
		Name: "order-deadline-ignored",
		What: "a worker under an older ordering lease assumes a full lease for the next attempt", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 2, Do: scenarios.Work{Time: 9 * time.Second, Later: 2 * time.Minute}}),
		Source:   []Rewrite{{`min(x.deadline, x.order.Deadline)`, `max(x.deadline, x.order.Deadline)`}},
		Faults:   scenarios.SilentHeartbeats(protocol.OrderHeartbeat, faults.Before, 2*time.Minute),
	},
	{
		Name: "heartbeats-slow-down", What: "heartbeats back off after a failure until the lease is lost", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 2 * time.Minute}}),
		Source:   []Rewrite{{`x.nextHeartbeat(x.LockTimeout / 20)`, `x.Now() + x.LockTimeout`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
			Position: faults.Before, Occurrence: 1,
		}},
	},
	{
		Name: "heartbeat-without-reserve", What: "under an older ordering lease, one silent heartbeat leaves no time for the next",
		Caught: "I14",
		Workload: scenarios.Workload{JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
			Events: 2, Together: 2, Do: scenarios.Work{Time: 9 * time.Second, Later: 40 * time.Second},
		}}},
		Faults: []faults.Fault{stall(protocol.OrderHeartbeat, 2*time.Minute)},
		Source: []Rewrite{{`x.deadline - x.LockTimeout/4 - interval/2`, `x.deadline - interval/2`}},
	},
	{
		Name: "claim-takes-locked", What: "the claim does not check whether the attempt is leased", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 2, Options: unordered, Do: scenarios.Work{Time: time.Second}}),
		Command:  at(withoutFilter("lockToken"), protocol.AttemptClaim),
	},
	{
		Name: "reap-takes-live", What: "the reaper does not check whether the lease has expired", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{Time: 10 * time.Second}}),
		Command:  at(withoutFilter("$expr"), protocol.ReapScan, protocol.Reap),
	},
	{
		Name: "start-unchecked", What: "a handler starts without a last check of the lease", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{}),
		Source:   []Rewrite{{` || x.state == lost || cancelled() || x.Now() >= x.deadline`, ``}},
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.EventRead),
			Position: faults.After, Occurrence: 1, Span: time.Minute,
		}},
	},
	{
		Name: "lease-shorter-than-believed", What: "the lease ends before its holder stops", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{Time: 45 * time.Second, Stubborn: true}}),
		Faults:   scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Before, 2*time.Minute),
		Command: at(func(c store.Command) store.Command {
			set, _ := document.Get(c.Pipeline[0], "$set").(bson.D)
			half := bson.D{{Key: "$add", Value: bson.A{"$$NOW", int64(15_000)}}}
			return withPipeline(c, bson.D{{Key: "$set", Value: replaced(set, "lockedUntil", half)}})
		}, protocol.OrderClaim),
	},
	{
		Name: "cursor-without-token", What: "a discoverer whose lease has expired moves the cursor", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 60, Pause: time.Second, Options: unordered}),
		Faults:   []faults.Fault{freeze(protocol.CursorAdvance, 40*time.Second)}, Seeds: 30,
		Command: at(withoutFilter("discoveryLockToken"), protocol.CursorAdvance),
	},
	{
		Name: "settle-unfenced", What: "the cursor is moved without a lease or a compare-and-swap", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 3, Pause: 20 * time.Second, Options: unordered}),
		Seeds:    20,
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.CursorSettle),
			Position: faults.Before, Occurrence: 1, Span: 40 * time.Second,
		}},
		Source: []Rewrite{{
			`append(fields, is(field, bson.D{is("$cond", bson.A{allowed,`,
			`append(fields, is(field, bson.D{is("$cond", bson.A{bson.D{is("$or", bson.A{true, allowed})},`,
		}},
	},
	{
		Name: "discovery-lease-taken", What: "a discovery lease is taken although another holds it", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 3}), Seeds: 20,
		Command: at(withoutFilter("$expr"), protocol.DiscoveryLease),
	},
	{
		Name: "order-lease-taken", What: "an ordering lease is taken although another holds it", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 3, Do: scenarios.Work{Time: 10 * time.Second}}), Seeds: 20,
		Command: at(withoutFilter("$expr"), protocol.OrderLease),
	},
	{
		Name: "order-released-for-another", What: "an ordering lease is released without checking its token", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Events: 2, Pause: 35 * time.Second, Do: scenarios.Work{Time: 25 * time.Second}}),
		Faults:   []faults.Fault{freeze(protocol.OrderRelease, 40*time.Second)},
		Command:  at(withoutFilter("orderedLockToken"), protocol.OrderRelease), Seeds: 20,
	},
	{
		Name: "order-renewed-for-another", What: "an ordering lease is renewed without checking its token", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{Time: 45 * time.Second, Stubborn: true}}),
		Faults:   []faults.Fault{freeze(protocol.OrderHeartbeat, 40*time.Second)},
		Command:  at(withoutFilter("orderedLockToken"), protocol.OrderHeartbeat), Seeds: 20,
	},
	notUnique(Mutant{
		Name: "subscription-not-unique", What: "the index that makes subscriptions unique is not unique", Caught: "I2",
		Workload: topics(scenarios.TopicLoad{}), Seeds: 30,
	}, "pulse_subscriptions_group_topic_unique"),
	{
		Name: "late-failure", What: "a failure is recorded although the attempt has been reaped meanwhile", Caught: "I4",
		Workload: scenarios.Workload{Replicas: 2, HistoryRetention: engine.KeepForever, Topics: []scenarios.TopicLoad{
			{Options: unordered, Do: scenarios.Work{FailFirst: 1}},
		}},
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.AttemptFail),
			Position: faults.Before, Occurrence: 1, Span: 40 * time.Second,
		}},
		Command: at(withoutFilter("status"), protocol.AttemptFail),
	},
	{
		Name: "completion-without-status", What: "completion does not check whether the attempt is still pending", Caught: "I4",
		Workload: topics(scenarios.TopicLoad{}),
		Faults:   []faults.Fault{freeze(protocol.AttemptSucceed, 40*time.Second)},
		Command:  at(withoutFilter("status"), protocol.AttemptSucceed, protocol.AttemptFail),
	},
	{
		Name: "policy-with-retries",
		What: "at-most-once is stored beside a number of retries, which a lost worker's event then gets", Caught: "I5",
		Workload: topics(scenarios.TopicLoad{Options: single}), Faults: []faults.Fault{crash(protocol.HandlerStart)},
		Source: retryAtMostOnce,
		Command: at(func(c store.Command) store.Command {
			c.Documents = []bson.D{replaced(c.Documents[0], "maxRetries", int64(1))}
			return c
		}, protocol.SubscriptionCreate),
		Reply: replies(func(r store.Reply) store.Reply {
			r.Documents = slices.Clone(r.Documents)
			for i := range r.Documents {
				// The process sees the policy that it asked for.
				r.Documents[i] = replaced(r.Documents[i], "maxRetries", int64(0))
			}
			return r
		}, protocol.SubscriptionFind),
	},
	{
		Name: "giving-up-unlocks",
		What: "a worker that gives up unlocks the attempt instead of ending it, under at-most-once", Caught: "I5",
		Workload: topics(scenarios.TopicLoad{Options: single, Do: scenarios.Work{Time: 45 * time.Second}}),
		Faults:   scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Before, 2*time.Minute),
		Command: at(func(c store.Command) store.Command {
			set, _ := document.Get(c.Pipeline[0], "$set").(bson.D)
			failure, ok := document.Get(set, "error").(bson.D)
			if !ok || document.Text(document.Get(failure, "$literal").(bson.D), "code") != engine.CodeWorkerLost {
				return c
			}
			fields := bson.A{"lockToken", "lockedUntil", "lockOwner", "lockedAt", "startedAt", "heartbeatAt"}
			return withPipeline(c, bson.D{{Key: "$unset", Value: fields}})
		}, protocol.AttemptFail),
		Reply: func(c store.Command, r store.Reply) store.Reply {
			if c.Point == protocol.AttemptFail && document.Has(c.Pipeline[0], "$unset") {
				r.Document = nil // as if it had been fenced out
			}
			return r
		},
	},
	{
		Name: "retry-at-most-once", What: "a lost worker's event is retried under at-most-once", Caught: "I5",
		Workload: topics(scenarios.TopicLoad{Options: single}), Faults: []faults.Fault{crash(protocol.HandlerStart)},
		Source: retryAtMostOnce,
	},
	{
		Name: "late-discoverer", What: "a discoverer may create a delivery after its lease has expired", Caught: "I5",
		Workload: scenarios.Workload{
			Replicas: 2, HistoryRetention: 2 * time.Second, Topics: []scenarios.TopicLoad{{Options: single}},
		},
		Faults:  []faults.Fault{freeze(protocol.DeliveryCreate, 150*time.Second)},
		Command: at(statements(unfenced), protocol.DeliveryCreate),
	},
	{
		Name: "begun-too-late", What: "a worker may start an event whose delivery has ended and expired", Caught: "I5",
		Workload: scenarios.Workload{
			Replicas: 2, HistoryRetention: 2 * time.Second, Topics: []scenarios.TopicLoad{{Options: single}},
		},
		Faults: []faults.Fault{freeze(protocol.DeliveryCreate, 150*time.Second)},
		Source: []Rewrite{{`FastPathDeadline(events[0].Sequence)`, `FastPathDeadline(events[0].Sequence) + 3_600_000`}},
	},
	{
		Name: "begun-without-looking", What: "a paused worker may create the first attempt of an expired delivery", Caught: "I5",
		Workload: scenarios.Workload{ // the second event moves the cursor, so that the first delivery can go
			Replicas: 2, HistoryRetention: 2 * time.Second, Topics: []scenarios.TopicLoad{{Events: 2, Pause: 10 * time.Second, Options: single}},
		},
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.DeliveryCreate),
			Position: faults.After, Occurrence: 1, Span: 150 * time.Second,
		}},
		Source: []Rewrite{{`ValueBefore("$$NOW", FastPathDeadline(stamp))`, `"$$NOW"`}},
	},
	{
		Name: "heartbeat-believed",
		What: "a heartbeat that matched nothing counts as a renewal, so a worker continues without its lease", Caught: "I15",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 90 * time.Second, Stubborn: true}}),
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
			Position: faults.Before, Occurrence: 1, Span: 45 * time.Second,
		}},
		Reply: replies(func(r store.Reply) store.Reply {
			r.Matched = max(r.Matched, 1)
			return r
		}, protocol.AttemptHeartbeat),
	},
	{
		Name: "ended-by-everybody",
		What: "ending a delivery that has ended reports success: its end is counted, and acted upon, twice", Caught: "I15",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 2}}),
		Faults: []faults.Fault{{
			Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.DeliverySucceed),
			Position: faults.Before, Occurrence: 1, Span: time.Minute,
		}},
		Reply: replies(func(r store.Reply) store.Reply {
			if r.Document == nil {
				r.Document = bson.D{{Key: "status", Value: "success"}}
			}
			return r
		}, protocol.DeliverySucceed),
	},
	{
		Name: "claim-kept",
		What: "a claim whose reply was lost is not released: its lease expires, and costs an attempt", Caught: "I16",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Unanswered, Occurrence: 1,
		}},
		Swallow: dropReleases, Seeds: 20,
	},
	{
		Name: "late-claim-kept",
		What: "a claim that the server runs after its worker has released it is not released again", Caught: "I16",
		Workload: scenarios.Workload{Replicas: 1, Topics: []scenarios.TopicLoad{{Options: unordered}}},
		Source:   []Rewrite{{`if !held && errors.Is(requestErr,`, `if held && errors.Is(requestErr,`}},
		Faults: []faults.Fault{{
			Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Before, Occurrence: 1, Span: 10 * time.Millisecond,
		}},
	},
	{
		Name: "doubts-forgotten", What: "the release of a claim that may still arrive is retried only once", Caught: "I16",
		Workload: scenarios.Workload{Replicas: 1, Workers: 1, Topics: []scenarios.TopicLoad{
			{Options: unordered, Events: 15, Pause: time.Second, Do: scenarios.Work{Time: 4 * time.Second}},
		}},
		Source: []Rewrite{{`held || m.Now() >= m.pending[i].until`, `true`}},
		Faults: []faults.Fault{{
			Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Before, Occurrence: 2, Span: 20 * time.Second,
		}},
	},
	{
		Name: "order-kept",
		What: "a worker that cannot continue an ordered topic keeps its lease: the topic stalls until it expires", Caught: "I16",
		Workload: topics(scenarios.TopicLoad{Events: 4, Do: scenarios.Work{Time: time.Second}}),
		Source: []Rewrite{{
			"if next == nil {\n\t\terr = errors.Join(",
			`if next == nil && err == nil { err = errors.Join(`,
		}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.OrderHead),
			Position: faults.Before, Occurrence: 2,
		}},
	},
	{
		Name: "closed-with-order",
		What: "a worker that closes after a handler keeps the lease of its ordered topic: it stalls for the others", Caught: "I16",
		Workload: scenarios.Workload{
			Replicas: 2, RollAt: 2500 * time.Millisecond,
			Topics: []scenarios.TopicLoad{{Events: 4, Do: scenarios.Work{Time: time.Second}}},
		},
		Source: []Rewrite{{`proceed := failure == nil`, `if e.Closing { return nil, nil }; proceed := failure == nil`}},
		Seeds:  20,
	},
	{
		Name: "refusal-forgotten", What: "a worker ignores a failed release of an attempt that it cannot run", Caught: "I16",
		Workload: topics(scenarios.TopicLoad{}),
		Source: []Rewrite{{
			`x.Report(x.leases.ReleaseOrRetry(x.Context, x.topic, x.sendRelease))`,
			`_, err := x.sendRelease(x.Context); x.Report(err)`,
		}},
		Faults: []faults.Fault{
			{
				Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.EventRead),
				Position: faults.Before, Occurrence: 1,
			},
			{
				Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.AttemptRelease),
				Position: faults.Before, Occurrence: 1,
			},
		},
	},
	{
		Name: "unread-kept", What: "an attempt whose event could not be read is not released", Caught: "I16",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Faults: append([]faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.EventRead),
			Position: faults.Before, Occurrence: 1,
		}}, noNotices...),
		Swallow: dropReleases,
	},
	{
		Name: "order-returned-once",
		What: "a worker does not retry the release of an ordering lease: the topic stalls until it expires", Caught: "I16",
		Workload: topics(scenarios.TopicLoad{Events: 2, Pause: 10 * time.Second}),
		Source: []Rewrite{{
			`return m.ReleaseOrRetry(ctx, topic, m.releaser(topic, kind, l))`,
			`_, err := m.releaser(topic, kind, l)(ctx); return err`,
		}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.OrderRelease),
			Position: faults.Before, Occurrence: 1,
		}},
	},
}
