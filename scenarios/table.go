package scenarios

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// All lists the scenarios in reading order: the engine's, then the guards'.
var All = withClientTimeout(slices.Concat(deliveries, daily, guarded))

const (
	// RecommendedTimeout is the client timeout that the engine's guide recommends.
	RecommendedTimeout = 5 * time.Second
	// NoDeadlines, as Workload.ClientTimeout, is a Store that ignores the commands' own timeouts
	// too.
	NoDeadlines time.Duration = -1
	// noTimeout is for scenarios whose story needs a command that hangs for longer.
	noTimeout time.Duration = -1
)

func withClientTimeout(all []Scenario) []Scenario {
	for i := range all {
		timeout := &all[i].Workload.ClientTimeout
		*timeout = max(0, cmp.Or(*timeout, RecommendedTimeout))
	}
	return all
}

var deliveries = []Scenario{
	{
		Name:  "no-faults",
		Title: "nothing goes wrong",
		Story: "One event is published and handled once. This is the baseline for the other " +
			"scenarios.",
		Expect: once,
	},
	{
		Name:  "crash-before-handler",
		Title: "the worker dies before the handler starts",
		Story: "A worker leases the attempt, reads the event, and dies. Its lease expires, the attempt becomes worker_lost, and " +
			"the next attempt runs the handler for the first time. At most once: the delivery ends without a run.",
		Row: &CrashRow{
			string(protocol.EventRead), protocol.HandlerStart, "expired lease becomes worker_lost; a retry is created",
			true,
		},
		Faults:   []faults.Fault{crash(string(protocol.EventRead), faults.After)},
		Workload: Workload{},
		Expect:   afterLostWorker(0, 0),
	},
	{
		Name:  "crash-during-handler",
		Title: "the worker dies while the handler runs",
		Story: "The handler has started and has had no effect yet. Its lease expires, the attempt becomes worker_lost, and the " +
			"next attempt runs the handler again.",
		Row:    &CrashRow{protocol.HandlerStart, protocol.Effect, "expired lease becomes worker_lost; a retry is created", true},
		Faults: []faults.Fault{crash(protocol.HandlerStart, faults.After)},
		Expect: afterLostWorker(1, 0),
	},
	{
		Name:  "crash-after-side-effect",
		Title: "the worker dies after the side effect, before it could acknowledge",
		Story: "The customer is charged, and the worker dies before it records the success. The " +
			"handler runs again with the same event ID, and charges again unless the receiver " +
			"deduplicates by that key.",
		Row: &CrashRow{
			protocol.Effect, string(protocol.AttemptSucceed),
			"expired lease becomes worker_lost; another attempt is created", true,
		},
		Faults: []faults.Fault{crash(protocol.Effect, faults.After)},
		Expect: afterLostWorker(1, 1),
	},
	{
		Name:  "crash-after-history-success",
		Title: "the worker dies after it recorded the success, before the delivery is finished",
		Story: "The attempt is a success under a delivery that is still pending. Reconciliation finishes the delivery; the " +
			"handler does not run again.",
		Row: &CrashRow{
			string(protocol.AttemptSucceed), string(protocol.DeliverySucceed),
			"reconciliation finishes the delivery from successful history", false,
		},
		Faults: []faults.Fault{crash(string(protocol.AttemptSucceed), faults.After)},
		Expect: once,
	},
	{
		Name:  "crash-after-history-error",
		Title: "the worker dies after it recorded the failure, before the retry exists",
		Story: "The handler fails, the failure is recorded, and the worker dies before it can create the next attempt. " +
			"Reconciliation creates exactly that one. At most once: it ends the delivery.",
		Row: &CrashRow{
			string(protocol.AttemptFail), string(protocol.AttemptRetry),
			"reconciliation creates exactly the next numbered attempt", true,
		},
		Workload: Workload{Topics: []TopicLoad{{Do: Work{FailFirst: 1}}}},
		Faults:   []faults.Fault{crash(string(protocol.AttemptFail), faults.After)},
		Expect: func(v Variant) Expectation {
			if v.AtMostOnce() {
				return Expectation{Starts: 1, Effects: 0, Attempts: []string{engine.CodeHandlerError}, Status: "error"}
			}
			return Expectation{Starts: 2, Effects: 1, Attempts: []string{engine.CodeHandlerError, "success"}, Status: "success"}
		},
	},
	{
		Name:  "heartbeat-stall",
		Title: "a worker's heartbeat hangs, it loses its lease, and its late success is fenced out",
		Story: "The handler works for 36 s and ignores its context. Three heartbeats hang, so its lease of " +
			"30 s expires: the attempt becomes worker_lost and another worker runs the next one. When the " +
			"stale handler returns, its success carries a token that no longer matches, and is refused. At " +
			"most once: the delivery ends without another run.",
		Workload: Workload{ClientTimeout: noTimeout, Topics: []TopicLoad{{Do: Work{Time: 36 * time.Second, Stubborn: true}}}},
		Faults:   SilentHeartbeats(protocol.AttemptHeartbeat, faults.Before, 2*time.Minute),
		Expect: func(v Variant) Expectation {
			expected := afterLostWorker(1, 1)(v)
			expected.Fenced = true
			return expected
		},
	},
	{
		Name:  "slow-heartbeat",
		Title: "a heartbeat is applied, and its reply comes too late",
		Story: "The handler works for a minute. The replies to two heartbeats take 25 s, so " +
			"the worker must assume that its lease is lost, and cancels the handler's " +
			"context. The lease was in fact renewed, so the worker itself records the " +
			"attempt: as worker_lost, not as a handler error.",
		Workload: Workload{ClientTimeout: noTimeout, Topics: []TopicLoad{{Do: Work{Time: time.Minute}}}},
		Faults:   SilentHeartbeats(protocol.AttemptHeartbeat, faults.Unanswered, 25*time.Second)[:2],
		Expect:   afterLostWorker(1, 0),
	},
	{
		Name:     "dropped-notification",
		Title:    "every change-stream notification is lost",
		Story:    "No worker is notified of the event. Polling finds it within a poll interval.",
		Workload: Workload{PublishAt: 10 * time.Second},
		Faults:   []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		Expect: func(v Variant) Expectation {
			expected := once(v)
			expected.Within = 3 * time.Second
			return expected
		},
	},
	{
		Name:  "late-claim",
		Title: "the server applies a claim after its worker has released it",
		Story: "The connection breaks during a claim. The worker releases what it may have " +
			"claimed, but the slow server applies the claim 10 ms later. The worker releases " +
			"it again, and no attempt is spent, even under at-most-once.",
		Faults: []faults.Fault{
			{
				Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.OrderClaim),
				Position: faults.Before, Occurrence: 1, Span: 10 * time.Millisecond,
			},
		},
		Expect: once,
	},
	{
		Name:  "failed-reads",
		Title: "the read between the claim and the handler fails",
		Story: "Twice the reply to the read of the delivery and its event is lost. That is not the handler's " +
			"failure: each time the worker releases the attempt, and no attempt is spent, also under " +
			"at-most-once.",
		Faults: []faults.Fault{
			{
				Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.EventRead),
				Position: faults.Unanswered, Occurrence: 1,
			},
			{
				Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.EventRead),
				Position: faults.Unanswered, Occurrence: 2,
			},
		},
		Expect: once,
	},
	{
		Name:  "refused-reads",
		Title: "the server refuses the read of the event for ten seconds",
		Story: "The permission to read events is revoked. Each worker releases the attempt and " +
			"retries with backoff. No attempt is spent.",
		Faults: []faults.Fault{{
			Kind: faults.Refuse, Process: faults.AnyProcess, Point: string(protocol.EventRead),
			Position: faults.Before, Occurrence: 1, Span: 10 * time.Second,
		}},
		Expect: func(v Variant) Expectation {
			expected := once(v)
			expected.Within = 14 * time.Second
			return expected
		},
	},
	{
		Name:  "refused-success",
		Title: "the server refuses the acknowledgement for ten seconds",
		Story: "The handler has succeeded, and its success cannot be recorded. The worker sends it again while " +
			"its heartbeats keep the lease: the handler does not run again.",
		Faults: []faults.Fault{{
			Kind: faults.Refuse, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Before, Occurrence: 1, Span: 10 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "failed-discovery",
		Title: "the request that creates the delivery is lost",
		Story: "The discoverer does not know whether the delivery was created. It releases its lease at once, " +
			"and a poll interval later somebody discovers the event again.",
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.DeliveryCreate),
			Position: faults.Before, Occurrence: 1,
		}},
		Expect: func(v Variant) Expectation {
			expected := once(v)
			expected.Within = 7 * time.Second
			return expected
		},
	},
	{
		Name:  "partition",
		Title: "the worker is partitioned from the database while its handler runs",
		Story: "The handler works for 22 s. A partition of 9 s drops its first heartbeat. The " +
			"second arrives before the lease expires, so the handler is not disturbed.",
		Workload: Workload{Topics: []TopicLoad{{Do: Work{Time: 22 * time.Second}}}},
		Faults: []faults.Fault{{
			Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
			Position: faults.Before, Occurrence: 1, Span: 9 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "wrong-clocks",
		Title: "two workers' clocks are skewed by five minutes, in opposite directions",
		Story: "By its own clock, a worker that is ahead would find every lease expired, and one " +
			"that is behind would write expired leases. So leases are set and compared by the " +
			"database's clock.",
		Workload: Workload{Topics: []TopicLoad{{Do: Work{Time: 45 * time.Second}}}, PublishAt: time.Second},
		Faults: []faults.Fault{
			{
				Kind: faults.SetClock, Process: faults.AnyProcess, Point: string(protocol.ReconcileScan),
				Position: faults.Before, Occurrence: 1, Span: 5 * time.Minute,
			},
			{
				Kind: faults.SetClock, Process: faults.AnyProcess, Point: string(protocol.ReconcileScan),
				Position: faults.Before, Occurrence: 2, Span: -5 * time.Minute,
			},
		},
		Expect: once,
	},
	{
		Name:  "router-clocks",
		Title: "the routers' clocks are skewed, and a worker is partitioned while its handler runs",
		Story: "In a sharded cluster, leases are timed by the router that forwards the command. " +
			"One is 0.15 s behind, another as much ahead. The safety margin, a tenth of the " +
			"lease, exceeds the skew, so the handler is cancelled in time.",
		Workload: Workload{Topics: []TopicLoad{{Do: Work{Time: time.Minute}}}},
		Faults: []faults.Fault{
			{
				Kind: faults.RouterClock, Process: faults.AnyProcess, Point: string(protocol.ReconcileScan),
				Position: faults.Before, Occurrence: 1, Span: -150 * time.Millisecond,
			},
			{
				Kind: faults.RouterClock, Process: faults.AnyProcess, Point: string(protocol.ReconcileScan),
				Position: faults.Before, Occurrence: 2, Span: 150 * time.Millisecond,
			},
			{
				Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
				Position: faults.Before, Occurrence: 1, Span: 50 * time.Second,
			},
		},
		Expect: afterLostWorker(1, 0),
	},
	{
		Name:  "legacy-publishers",
		Title: "publishers of Pulse before 4.4, one of them with a clock that is five minutes behind",
		Story: "Their events have no sequence, and are found by the publisher's clock. The " +
			"second event is stamped five minutes before the first, and stored a minute after " +
			"it. The cursor stays ten minutes behind and discovery rescans, so both are " +
			"delivered.",
		Workload: Workload{Publishers: 2, LegacyPublishers: 2},
		Faults: []faults.Fault{
			{
				Kind: faults.SetClock, Process: "publisher-2", Point: string(protocol.ListCollections),
				Position: faults.Before, Occurrence: 1, Span: -5 * time.Minute,
			},
			{
				Kind: faults.Freeze, Process: "publisher-2", Point: string(protocol.Publish), Position: faults.Before,
				Occurrence: 1, Span: time.Minute,
			},
		},
		Expect: once,
	},
	{
		Name:  "slow-clocks",
		Title: "a worker's clocks run 8% slow, and it is partitioned while its handler runs",
		Story: "By its own clock the worker has its lease for longer than the database grants it. It keeps a " +
			"tenth of it as a margin: its handler is cancelled in time, before another worker starts.",
		Workload: Workload{Topics: []TopicLoad{{Do: Work{Time: time.Minute}}}},
		Faults: []faults.Fault{
			{
				Kind: faults.Drift, Process: faults.AnyProcess, Point: string(protocol.EventRead),
				Position: faults.Before, Occurrence: 1, Span: -5 * time.Minute,
			},
			{
				Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
				Position: faults.Before, Occurrence: 1, Span: 50 * time.Second,
			},
		},
		Expect: afterLostWorker(1, 0),
	},
	{
		Name:  "visibility-gap",
		Title: "an event becomes visible after a later one",
		Story: "The first event becomes visible 2 s after its timestamp, when the second has " +
			"been discovered. The cursor stays behind and each pass rescans, so the first is " +
			"found.",
		Workload: Workload{Publishers: 2},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 2 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "long-transaction",
		Title: "an event is published in a transaction that stays open for 55 s, while others publish",
		Story: "The event gets its timestamp 55 s before its transaction commits, and the cursor " +
			"passes it meanwhile. It is marked as unsettled, so discovery finds it regardless " +
			"of the cursor, and restamps it.",
		Workload: Workload{
			Publishers: 2, TransactionFor: 55 * time.Second, Topics: []TopicLoad{{Events: 2, Pause: 30 * time.Second}},
		},
		Expect: once,
	},
	{
		Name:  "visible-too-late",
		Title: "the server stalls for 9 s between an event's timestamp and its write",
		Story: "The reply shows when the event was stamped and when it was written. A cursor may " +
			"have passed the timestamp in between, so Publish restamps the event before it " +
			"returns.",
		Workload: Workload{ClientTimeout: noTimeout, Publishers: 2, Topics: []TopicLoad{{Events: 2, Pause: 7 * time.Second}}},
		Faults: []faults.Fault{{
			Kind: faults.VisibilityGap, Process: "publisher", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 9 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "failover",
		Title: "the primary steps down right after it has recorded the success",
		Story: "The success is stored, but the primary steps down before it replies. The " +
			"election takes 8 s. The worker then retries with its fencing token, and finds " +
			"that the success was recorded.",
		Faults: []faults.Fault{{
			Kind: faults.Failover, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Unanswered, Occurrence: 1, Span: 8 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "failover-rollback",
		Title: "the success is recorded on an isolated primary, and rolled back",
		Story: "The worker records its success on an isolated primary. Another is elected 8 s " +
			"later, and the worker notices after 8 s more. The write never reached a " +
			"majority, so it is rolled back unacknowledged. The worker still holds its lease, " +
			"and records the success again.",
		Faults: []faults.Fault{{
			Kind: faults.Rollback, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Before, Occurrence: 1, Span: 8 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "replication-lag",
		Title: "the secondaries lag while the success is recorded",
		Story: "The success reaches a majority 20 s after the primary recorded it. Until then it " +
			"is neither acknowledged nor visible to majority reads. The worker times out, and " +
			"sends it again.",
		Faults: []faults.Fault{{
			Kind: faults.Lag, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "late-behind-lag",
		Title: "an event becomes visible late, and replication lags while discovery rescans",
		Story: "The first event commits 4 s after its timestamp. In between, the secondaries " +
			"begin to lag for 4.5 s. Discovery, which polls every 7 s, rescans a stale " +
			"majority snapshot that lacks the event. The cursor trusts a scan only up to a " +
			"write that was acknowledged before it, so the next scan finds the event.",
		Workload: Workload{Publishers: 2, PollInterval: 7 * time.Second, Topics: []TopicLoad{{Events: 2, Pause: 3500 * time.Millisecond}}},
		Faults: []faults.Fault{
			{
				Kind: faults.VisibilityGap, Process: "publisher-2", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 1, Span: 4 * time.Second,
			},
			{
				Kind: faults.Lag, Process: "publisher", Point: string(protocol.Publish),
				Position: faults.Before, Occurrence: 2, Span: 4500 * time.Millisecond,
			},
		},
		Expect: once,
	},
	{
		Name:  "stale-discoverer",
		Title: "a discoverer resumes after its event's delivery has expired",
		Story: "A discoverer hangs for 150 s while its insert of the delivery is under way. Another takes over, " +
			"the event is handled, and retention (2 s here) removes every trace of it. Then the insert " +
			"arrives: it is refused, since its lease is over by the database's clock.",
		Workload: Workload{ClientTimeout: noTimeout, HistoryRetention: 2 * time.Second},
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.DeliveryCreate),
			Position: faults.Before, Occurrence: 1, Span: 150 * time.Second,
		}},
		Expect: once,
	},
	{
		Name:  "retention-before-cursor",
		Title: "a delivery must not expire before the cursor has passed its event",
		Story: "A discoverer hangs for 70 s before it can move the cursor, and dies. The event " +
			"was handled meanwhile. If retention (2 s here) removed its delivery, the next " +
			"discoverer would deliver it again. So a delivery is deleted only after the " +
			"cursor has passed its event.",
		Workload: Workload{ClientTimeout: noTimeout, HistoryRetention: 2 * time.Second},
		Faults: []faults.Fault{
			{
				Kind: faults.Freeze, Process: faults.AnyProcess, Point: string(protocol.CursorSettle),
				Position: faults.Before, Occurrence: 1, Span: 70 * time.Second,
			},
			crash(string(protocol.CursorSettle), faults.Before),
		},
		Expect: once,
	},
	{
		Name:  "retention-at-once",
		Title: "a worker dies as soon as it has deleted a delivery",
		Story: "Retention is 2 s, so the delivery is deleted as early as it can be. The cursor has " +
			"passed its event by then, so the next worker does not deliver the event again.",
		Workload: Workload{HistoryRetention: 2 * time.Second},
		Faults:   []faults.Fault{crash(string(protocol.RetentionDelivery), faults.Unanswered)},
		Expect:   once,
	},
	{
		Name:  "history-lost",
		Title: "the change stream's resume point falls off the oplog",
		Story: "The change stream fails with ChangeStreamHistoryLost before the notification, " +
			"and cannot be resumed. The next poll finds the event, and a new stream reports " +
			"later ones.",
		Faults: []faults.Fault{{Kind: faults.LoseHistory, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		Expect: once,
	},
	{
		Name:  "event-deleted",
		Title: "the event is gone before its handler could run",
		Story: "The event expires or is deleted after a worker's claim, and before its read. The " +
			"delivery fails at once with an error that says so, and is not recreated. The " +
			"topic continues.",
		Faults: []faults.Fault{{
			Kind: faults.Delete, Process: faults.AnyProcess, Point: string(protocol.EventRead), Position: faults.Before, Occurrence: 1,
		}},
		Expect: func(Variant) Expectation {
			return Expectation{Attempts: []string{engine.CodeEventExpired}, Status: "error"}
		},
	},
	{
		Name:  "indexes-dropped",
		Title: "an operator drops the indexes while the engine works",
		Story: "Only the unique indexes remain, on which the guarantees rest. Queries scan whole " +
			"collections, and every event is delivered. An engine that misses an index reports " +
			"that, and builds all but the TTL indexes again.",
		Faults: []faults.Fault{{
			Kind: faults.DropIndex, Process: faults.AnyProcess, Point: string(protocol.Publish), Position: faults.After, Occurrence: 1,
		}},
		Expect: once,
	},
	{
		Name:  "write-conflict",
		Title: "the acknowledgement fails with a write conflict",
		Story: "MongoDB retries conflicting writes itself, and returns WriteConflict when it " +
			"gives up. Nothing was written, so the worker retries under the lease that it " +
			"holds.",
		Faults: []faults.Fault{{
			Kind: faults.Conflict, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Before, Occurrence: 1,
		}},
		Expect: once,
	},
	{
		Name:  "slow-database",
		Title: "every reply takes 700 ms while transactions keep publishing",
		Story: "Each event needs a new stamp, so a discovery pass outlasts its lease. The lease is renewed, and " +
			"deliveries keep coming.",
		Workload: Workload{Workers: 1, TransactionFor: 5 * time.Second, Topics: []TopicLoad{{Events: 24, Together: 2}}},
		Faults: []faults.Fault{{
			Kind: faults.SlowDatabase, Process: "worker-1", Point: string(protocol.ReconcileScan),
			Position: faults.Before, Occurrence: 1, Span: 700 * time.Millisecond,
		}},
		Expect: once,
	},
	{
		Name:  "two-groups",
		Title: "a fault in one consumer group does not affect another",
		Story: "Two groups consume the topic. A process of the second is partitioned for its " +
			"first 20 s. Each group has its own delivery, attempts, leases and cursor, so the " +
			"first is unaffected. The second gets the event once one of its replicas reaches " +
			"the database.",
		Workload: Workload{Groups: 2},
		Faults: []faults.Fault{{
			Kind: faults.Partition, Process: "shipping-worker-1", Point: string(protocol.SubscriptionFind), Position: faults.Before,
			Occurrence: 1, Span: 20 * time.Second,
		}},
		Expect: once,
	},
}

func crash(point string, position faults.Position) faults.Fault {
	return faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: position,
		Occurrence: 1, Span: 5 * time.Second,
	}
}

// SilentHeartbeats stalls the first three heartbeats. A worker gives up on one and sends the next
// in time, so it takes all that fit into a lease to lose it.
func SilentHeartbeats(point store.Point, position faults.Position, span time.Duration) []faults.Fault {
	first := faults.Fault{Kind: faults.Stall, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: 1, Span: span}
	second, third := first, first
	second.Occurrence, third.Occurrence = 2, 3
	return []faults.Fault{first, second, third}
}

func once(Variant) Expectation {
	return Expectation{Starts: 1, Effects: 1, Attempts: []string{"success"}, Status: "success"}
}

// afterLostWorker expects the first worker to be lost after the given starts and effects.
func afterLostWorker(starts, effects int) func(Variant) Expectation {
	return func(v Variant) Expectation {
		if v.AtMostOnce() {
			return Expectation{Starts: starts, Effects: effects, Attempts: []string{engine.CodeWorkerLost}, Status: "error"}
		}
		return Expectation{
			Starts: starts + 1, Effects: effects + 1, Attempts: []string{engine.CodeWorkerLost, "success"},
			Status: "success",
		}
	}
}
