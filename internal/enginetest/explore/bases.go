package explore

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Base is a run into which faults are injected. Together the bases reach every point of the
// protocol.
type Base struct {
	Name     string
	Workload scenarios.Workload
	Plan     faults.Plan
	// Started skips the engine's startup steps, which another base already covers.
	Started bool
}

// Case returns the base's run at a seed.
func (b Base) Case(seed uint64) Case { return Case{b.Workload, b.Plan, seed} }

// trial returns the base's own run, from which every shard takes its windows.
func (b Base) trial(seed uint64, shard Shard) Trial {
	return Trial{Name: b.Name, Case: b.Case(seed), Uncounted: !shard.Has(0)}
}

// Bases returns the standard bases. Most have two workers and one event, and more only where a
// point needs it.
func Bases() []Base { return slices.Concat(deliveryBases(), keyBases(), upkeepBases()) }

// GuardedBases returns bases of one event that reach the points of the idempotency guards.
func GuardedBases() []Base {
	load := func(guard scenarios.Guard, work time.Duration) scenarios.Workload {
		return scenarios.Workload{
			Replicas: 2, Guard: guard, SweepEvery: 2 * time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: work}}},
		}
	}
	failing := scenarios.Workload{Replicas: 2, Guard: scenarios.Redis, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1}}}}
	rolled := failing
	rolled.Guard = scenarios.Postgres
	return []Base{
		{Name: "under Redis", Workload: load(scenarios.Redis, 0)},
		{Name: "under Redis, long", Workload: load(scenarios.Redis, 25*time.Second)},
		{Name: "under Redis, fails once", Workload: failing},
		{Name: "under PostgreSQL", Workload: load(scenarios.Postgres, 0)},
		{Name: "under PostgreSQL, fails once", Workload: rolled},
	}
}

// keyBases reach the steps of a group that orders by key.
func keyBases() []Base {
	byKey := engine.SubscribeOptions{OrderByKey: true}
	return []Base{
		{Name: "dismissed key", Started: true, Workload: scenarios.Workload{
			ReviewAt: 5 * time.Second, Dismisses: true, EventRetention: 3 * time.Second, Topics: []scenarios.TopicLoad{{
				Events: 3, OrderingKeys: 1, Options: byKey, Do: scenarios.Work{FailFirst: 1, Permanent: true, Only: 1},
			}},
		}},
		{
			Name: "late event of a running key", Started: true,
			Workload: scenarios.Workload{Publishers: 2, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{
				OrderingKeys: 1, Options: byKey, Do: scenarios.Work{Time: 8 * time.Second},
			}}},
			Plan: planOf(faults.VisibilityGap, protocol.Publish, 2*time.Second),
		},
	}
}

// upkeepBases reach the steps that need a wrong clock, a slow collector, a backlog, an old group or
// a periodic job.
func upkeepBases() []Base {
	const late, tick = protocol.DeployWindow + 2*time.Minute, 4 * time.Second
	return []Base{
		{
			Name: "clock set back", Started: true,
			Workload: scenarios.Workload{Workers: 1, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
				Events: 3, Together: 3, Options: engine.SubscribeOptions{Unordered: true}, Do: scenarios.Work{Time: 3 * time.Second},
			}}},
			Plan: planOf(faults.ClockBack, protocol.Publish, time.Minute),
		},
		{
			Name: "slow collector", Started: true,
			Workload: scenarios.Workload{
				JoinAt: time.Second, ExpiringPublishers: true, StayFor: 10 * time.Second,
				Topics: []scenarios.TopicLoad{{}},
			},
			Plan: planOf(faults.Freeze, protocol.CollectExpiring, 11*time.Second),
		},
		{Name: "more than a page", Started: true, Workload: scenarios.Workload{
			Workers: 1, ReconcileBatch: 1, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
				Events: 3, Together: 3, OrderingKeys: 1, Options: engine.SubscribeOptions{OrderByKey: true},
				Do: scenarios.Work{Time: 6 * time.Second},
			}},
		}},
		{Name: "later group", Started: true, Workload: scenarios.Workload{
			Groups: 2, DefaultStart: true, LaterGroupsAt: late, PollInterval: time.Minute, RunUntil: late,
			PublishAt: late - 1500*time.Millisecond, Topics: []scenarios.TopicLoad{{Events: 3, Pause: time.Second}},
		}},
		{Name: "periodic job", Started: true, Workload: scenarios.Workload{
			CloseAt: 10 * time.Minute, HealthEvery: 7 * time.Second, Fleet: []scenarios.Process{{
				Name: "worker-1", Options: scenarios.EngineOptions{Options: engine.Options{ConsumerGroup: "billing"}},
				Subscriptions: []scenarios.Subscription{{Topic: "orders"}},
				Jobs:          []scenarios.Job{{Topic: "orders", Options: engine.ScheduleOptions{Every: tick}, Every: tick, Until: 2 * tick}},
			}},
		}},
	}
}

// planOf returns a plan with one fault, before the first visit to the point.
func planOf(kind faults.Kind, point store.Point, span time.Duration) faults.Plan {
	return faults.Plan{Faults: []faults.Fault{{
		Kind: kind, Process: faults.AnyProcess, Point: string(point), Position: faults.Before, Occurrence: 1, Span: span,
	}}}
}

func deliveryBases() []Base {
	load := func(topic scenarios.TopicLoad) scenarios.Workload {
		return scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{topic}}
	}
	unordered := engine.SubscribeOptions{Unordered: true}
	oneFault := func(kind faults.Kind, position faults.Position, point store.Point, span time.Duration) faults.Plan {
		return faults.Plan{Faults: []faults.Fault{{
			Kind: kind, Process: faults.AnyProcess, Point: string(point), Occurrence: 1, Position: position, Span: span,
		}}}
	}
	bases := []Base{
		{Name: "ordered", Workload: load(scenarios.TopicLoad{})},
		{Name: "unordered", Workload: load(scenarios.TopicLoad{Options: unordered})},
		{Name: "at most once", Workload: load(scenarios.TopicLoad{Options: engine.SubscribeOptions{Delivery: engine.AtMostOnce}})},
		{Name: "latest, joins late", Workload: scenarios.Workload{
			Replicas: 2, Latest: true, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 2, Pause: 2 * time.Second}},
		}},
		{Name: "latest", Workload: latest(load(scenarios.TopicLoad{}))},
		{Name: "fails once", Workload: load(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}})},
		{Name: "fails always", Workload: load(scenarios.TopicLoad{
			Options: engine.SubscribeOptions{MaxRetries: 1}, Do: scenarios.Work{FailFirst: 9},
		})},
		{Name: "long handler", Workload: load(scenarios.TopicLoad{Do: scenarios.Work{Time: 25 * time.Second}})},
		{Name: "lost worker", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.Crash, faults.After, protocol.HandlerStart, 5*time.Second)},
		{Name: "lost worker, unordered", Workload: load(scenarios.TopicLoad{Options: unordered}),
			Plan: oneFault(faults.Crash, faults.After, protocol.HandlerStart, 5*time.Second)},
		{Name: "torn materialization", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.Crash, faults.After, protocol.DeliveryCreate, 5*time.Second)},
		{Name: "torn success", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.Crash, faults.After, protocol.AttemptSucceed, 5*time.Second)},
		{Name: "torn error", Workload: load(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
			Plan: oneFault(faults.Crash, faults.After, protocol.AttemptFail, 5*time.Second)},
		{Name: "torn retention", Workload: scenarios.Workload{Replicas: 2, HistoryRetention: 2 * time.Second},
			Plan: oneFault(faults.Crash, faults.After, protocol.RetentionAttempts, 5*time.Second)},
		{Name: "torn discovery", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.Crash, faults.After, protocol.AttemptCreate, 5*time.Second)},
		{Name: "rediscovery", Workload: scenarios.Workload{Replicas: 2, PublishAt: 4 * time.Second, Topics: []scenarios.TopicLoad{{Events: 2}}},
			Plan: rediscovery},
		{Name: "visible late", Workload: scenarios.Workload{Replicas: 2, Publishers: 2},
			Plan: oneFault(faults.VisibilityGap, faults.Before, protocol.Publish, 2*time.Second)},
		{Name: "visible late, behind more than a batch", Workload: scenarios.Workload{Replicas: 2, Publishers: 2, DiscoveryBatch: 1},
			Plan: oneFault(faults.VisibilityGap, faults.Before, protocol.Publish, 2*time.Second)},
		{Name: "in a row", Workload: load(scenarios.TopicLoad{Events: 5, Pause: 2 * time.Second})},
		{Name: "together", Workload: load(scenarios.TopicLoad{Events: 3, Together: 3})},
		{Name: "together, answer lost", Workload: load(scenarios.TopicLoad{Events: 3, Together: 3}),
			Plan: oneFault(faults.LoseReply, faults.Unanswered, protocol.Publish, 0)},
		{Name: "slow discoverer", Workload: scenarios.Workload{},
			Plan: oneFault(faults.Stall, faults.Unanswered, protocol.DiscoveryLease, 1500*time.Millisecond)},
		{Name: "batch", Workload: backlog(3, unordered)},
		{Name: "prefetch", Workload: backlog(4, engine.SubscribeOptions{})},
		{Name: "two groups", Workload: scenarios.Workload{Groups: 2, Replicas: 1}},
		{Name: "two topics apart", Workload: scenarios.Workload{
			Replicas: 2, Partial: true, Topics: []scenarios.TopicLoad{{Name: "a"}, {Name: "b", Options: unordered}},
		}},
		{Name: "comes back", Workload: scenarios.Workload{Replicas: 1, LeaveAt: time.Second, PublishAt: 2 * time.Second}},
		{Name: "upgrade", Workload: scenarios.Workload{Replicas: 2, Upgrade: true}},
		{Name: "audit", Workload: scenarios.Workload{Replicas: 2, Audit: true}},
		{Name: "audit of one that leaves", Workload: scenarios.Workload{Replicas: 2, Audit: true, RollAt: time.Second}},
		{Name: "leftover", Workload: shortRetention,
			Plan: oneFault(faults.Freeze, faults.Before, protocol.ReconcileAttempts, 270*time.Second)},
		{Name: "late discoverer", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.Freeze, faults.Before, protocol.DeliveryCreate, 40*time.Second)},
		{Name: "lost acknowledgement", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.LoseReply, faults.Unanswered, protocol.AttemptSucceed, 0)},
		{Name: "lost claim", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.LoseReply, faults.Unanswered, protocol.OrderClaim, 0)},
		{Name: "late claim", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.LateCommand, faults.Before, protocol.OrderClaim, 10*time.Millisecond)},
		{Name: "lost discovery", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.LoseReply, faults.Unanswered, protocol.DiscoveryLease, 0)},
		{Name: "in a transaction", Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, TransactionFor: 7 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 2, Pause: 3 * time.Second}},
		}},
		{Name: "visible too late", Workload: scenarios.Workload{Replicas: 2, Publishers: 2},
			Plan: oneFault(faults.VisibilityGap, faults.Before, protocol.Publish, 8*time.Second)},
		{Name: "lost answer to a publication", Workload: load(scenarios.TopicLoad{}),
			Plan: oneFault(faults.LoseReply, faults.Unanswered, protocol.Publish, 0)},
		{Name: "snooze", Workload: beyondRetention(scenarios.TopicLoad{Do: scenarios.Work{SnoozeUntil: 40 * time.Second}})},
		{Name: "long backoff", Workload: beyondRetention(scenarios.TopicLoad{
			Options: unordered, Do: scenarios.Work{FailFirst: 1, RetryAfter: 40 * time.Second},
		})},
		{Name: "delayed", Workload: load(scenarios.TopicLoad{Options: unordered, Delay: 10 * time.Second})},
		{Name: "deploy", Workload: scenarios.Workload{
			Replicas: 2, Standby: 1, Deploy: true, RollAt: time.Second, Patience: time.Second,
			Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 6 * time.Second}}},
		}},
		{Name: "busy workers", Workload: scenarios.Workload{Replicas: 2, Workers: 2, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
			Options: unordered, Events: 6, Together: 6, Do: scenarios.Work{Time: 10 * time.Millisecond},
		}}}},
		{Name: "replaced", Workload: replaced},
		{Name: "retired", Workload: retired},
	}
	for i := range bases[1:] {
		bases[i+1].Started = true
	}
	return bases
}

// rediscovery lets polling find two events at once, and kills the discoverer between them.
var rediscovery = faults.Plan{Faults: []faults.Fault{
	{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All},
	{Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptCreate),
		Position: faults.After, Occurrence: 1, Span: 5 * time.Second},
}}

// shortRetention is a workload whose deliveries expire while a process that has scanned them is
// frozen. It polls seldom, since it lasts for minutes and every poll has its crash windows.
var shortRetention = scenarios.Workload{
	Replicas: 2, HistoryRetention: 2 * time.Second, EventRetention: 2 * time.Second, StayFor: 5 * time.Minute,
	PollInterval: 20 * time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 25 * time.Second}}},
}

// beyondRetention returns a workload whose events wait for 40 s, which is beyond their retention.
func beyondRetention(topic scenarios.TopicLoad) scenarios.Workload {
	return scenarios.Workload{Replicas: 2, EventRetention: 20 * time.Second, CloseAt: 2 * time.Minute, Topics: []scenarios.TopicLoad{topic}}
}

// replaced is a workload whose group is replaced while an event before its cursor is delayed, and
// one after it has just succeeded.
var replaced = scenarios.Workload{ReplaceAt: 20 * time.Second, Topics: []scenarios.TopicLoad{{
	Options: engine.SubscribeOptions{Unordered: true}, Events: 2, Pause: 19 * time.Second, Delay: 30 * time.Second,
}}}

// retired is a workload whose replicas close for good before the cursor has passed their event. In
// three polls the publisher's collector deletes the event, moves the cursor, and deletes the
// history.
var retired = scenarios.Workload{
	Replicas: 2, Deploy: true, RollAt: 2 * time.Second, HistoryRetention: time.Hour, EventRetention: time.Hour,
	PollInterval: 13 * time.Hour, RunUntil: 40 * time.Hour, CloseAt: 40 * time.Hour,
}

func latest(w scenarios.Workload) scenarios.Workload {
	w.Latest, w.PublishAt = true, time.Second
	return w
}

// backlog returns a workload whose events are published before the consumers start.
func backlog(events int, options engine.SubscribeOptions) scenarios.Workload {
	return scenarios.Workload{
		Replicas: 2, JoinAt: time.Second,
		Topics: []scenarios.TopicLoad{{Events: events, Together: events, Options: options}},
	}
}
