package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofCombinations fail only where two features meet.
var ofCombinations = []Mutant{
	{
		Name: "codec-mislabelled", What: "events with the default encoding are labelled like those of a registry", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, Publishers: 2, Codec: scenarios.CodecRollout},
		Source:   []Rewrite{{`c.writer = dialect{}`, `c.writer, c.format = dialect{}, Format{Encoding: Client, Registry: new(true)}`}},
	},
	{
		Name: "codec-zeroes-payload", What: "data with a codec reaches the handler as the zero value", Caught: "I14",
		Workload: scenarios.Workload{Codec: scenarios.Milliseconds},
		Source:   []Rewrite{{`return decoded.Data, err`, `return data, err`}},
	},
	{
		Name: "successor-ignores-guard", What: "a guard does not know the effects of the group that was replaced", Caught: "D1",
		Workload: scenarios.Workload{Guard: scenarios.Postgres, ReplaceAt: time.Second},
		Faults:   []faults.Fault{crash(protocol.HandlerEnd)},
		Source:   []Rewrite{{`if p.MayHandle(event) {`, `if false {`}},
	},
	{
		Name: "key-changes-at-removal", What: "a claim's key depends on whether the process knows of a removal yet", Caught: "U8",
		Workload: retriedAfter(scenarios.Removal),
		Source:   []Rewrite{{`if x.delivery.KeyGroup == "" {`, `if false {`}},
	},
	{
		Name: "timeout-counts-wait", What: "a guard's wait for a claim counts against the handler's timeout", Caught: "U7",
		Workload: scenarios.Workload{
			Guard: scenarios.Redis, LockTimeout: 2 * time.Second, PollInterval: time.Second,
			Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{Timeout: time.Second}}},
		},
		Faults: []faults.Fault{crash("redis.claim")},
		Source: []Rewrite{{`if c.waiting == 0 {`, `if true {`}, {`return c.spent, c.waiting > 0`, `return c.spent, false`}},
	},
	{
		Name: "timeout-fails-snooze", What: "a snooze after a timeout spends a retry", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{
			Options: engine.SubscribeOptions{Timeout: time.Second}, Do: scenarios.Work{Time: time.Minute, SnoozeTimeoutsUntil: 2 * time.Second},
		}),
		Source: []Rewrite{{`case r.timedOut && (!r.snoozed() ||`, `case r.timedOut && (true ||`}},
	},
	{
		Name: "stale-copies-kept", What: "a takeover runs what an interrupted one had copied before a rollback", Caught: "I11",
		Workload: scenarios.Workload{
			ReplaceAt: 20 * time.Second, RollBackFor: 20 * time.Second, Topics: []scenarios.TopicLoad{{Delay: 30 * time.Second}},
		},
		Source: []Rewrite{{`if err != nil || len(stale) == 0 {`, `if true {`}},
	},
	{
		Name: "successor-waits-own-polls", What: "a takeover waits by its own poll interval, not the old group's", Caught: "I11",
		Workload: scenarios.Workload{
			ReplaceAt: 100 * time.Millisecond, SuccessorPoll: 500 * time.Millisecond, StayFor: 10 * time.Second,
			Topics: []scenarios.TopicLoad{{Events: 4, Pause: 700 * time.Millisecond}},
		},
		Source: []Rewrite{{`pollsToObey*oldPoll`, `pollsToObey*min(oldPoll, h.PollInterval)`}},
	},
	{
		Name: "successor-ends-snooze", What: "a new group runs a recently snoozed event at once", Caught: "I6",
		Workload: scenarios.Workload{
			ReplaceAt: time.Second, PollInterval: 100 * time.Millisecond,
			Topics: []scenarios.TopicLoad{{Options: unordered, Do: scenarios.Work{SnoozeUntil: 20 * time.Second}}},
		},
		Source: []Rewrite{{`if len(p.topic.DueDates) > 0 {`, `if false {`}},
	},
	{
		Name: "retry-loses-lineage", What: "a retry does not know the groups that its own has replaced", Caught: "U8",
		Workload: crowded,
		Source:   []Rewrite{{`if len(sharers) == 1 && x.delivery.KeyGroup == "" {`, `if x.attempt.Number > 1 || len(sharers) == 1 && x.delivery.KeyGroup == "" {`}},
	},
	{
		Name: "successor-ends-delayed-snooze", What: "a takeover keeps the delay of an event, and forgets its snooze", Caught: "I6",
		Workload: crowded,
		Source:   []Rewrite{{`cmp.Or(next.DueAt, delivery.NotBefore)`, `cmp.Or(delivery.NotBefore, next.DueAt)`}},
	},
	{
		Name: "fast-path-omits-codecs", What: "the fast path reads an event without the label of its codecs", Caught: "I14",
		Workload: crowded,
		Source: []Rewrite{{`return wholeEvent`,
			`return slices.DeleteFunc(slices.Clone(wholeEvent), func(field bson.E) bool { return field.Key == "registry" })`}},
	},
	{
		Name: "recovery-waits-for-scan", What: "a missing retry is found only after all waiting events", Caught: "I2",
		Workload: scenarios.Workload{ReconcileBatch: 1, Topics: []scenarios.TopicLoad{
			{Name: "reminders", Options: unordered, Events: 48, Together: 48, Pause: time.Second, Delay: time.Minute, DelayAll: true},
			{Options: unordered, Do: scenarios.Work{FailFirst: 1}},
		}},
		Faults: []faults.Fault{crash(string(protocol.AttemptFail))},
		Source: []Rewrite{{`case !wasRead:`, `case !wasRead || true:`}},
	},
	{
		Name: "scan-starts-over", What: "each pass of reconciliation begins with the same waiting events", Caught: "I2",
		// The backlog is longer than the first pages and the latest changes together.
		Workload: scenarios.Workload{ReconcileBatch: 1, JoinAt: time.Second, Topics: []scenarios.TopicLoad{
			{Options: unordered, Events: 32, Together: 32, Delay: 5 * time.Minute, DelayAll: true},
		}},
		Faults: []faults.Fault{crash(string(protocol.DeliveryCreate))},
		Source: []Rewrite{
			{`m.round.after = page[len(page)-1].EventID`, `m.round.after = ""`},
			{`case checkedUntil(topic, checked) == 0:`, `case true:`}, // as after an upgrade
		},
	},
	{
		Name: "changes-omit-key-heads", What: "in a backlog, the end of a delivery does not lead to its key's next one", Caught: "I2",
		Workload: scenarios.Workload{ReconcileBatch: 1, PublishAt: 10 * time.Second, Topics: []scenarios.TopicLoad{
			{Name: "reminders", Options: unordered, Events: 48, Together: 48, Delay: 5 * time.Minute, DelayAll: true},
			{Options: byKey, Events: 2, Together: 2, OrderingKeys: 1, Do: scenarios.Work{Time: 20 * time.Second}},
		}},
		Faults: []faults.Fault{crash(string(protocol.DeliverySucceed))},
		Source: []Rewrite{{`m.headsOf(ctx, changed)`, `m.headsOf(ctx, nil)`}},
	},
	{
		Name: "repair-sees-first-attempts", What: "reconciliation misses a failure after the third attempt", Caught: "I2",
		Workload: scenarios.Workload{Topics: []scenarios.TopicLoad{{
			Options: engine.SubscribeOptions{MaxRetries: 4}, Do: scenarios.Work{FailFirst: 4},
		}}},
		Faults: []faults.Fault{{
			Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptFail),
			Position: faults.After, Occurrence: 4, Span: 5 * time.Second,
		}},
		Source: []Rewrite{{`is("pipeline", lastThree)`, `is("pipeline", bson.A{lastThree[2], lastThree[1]})`}},
	},
}

// crowded has a takeover while a delayed event is snoozed, and each event then fails once.
var crowded = scenarios.Workload{
	Guard: scenarios.Redis, Codec: scenarios.CodecInConsumers, PublishAt: time.Second, ReplaceAt: 20 * time.Second,
	Topics: []scenarios.TopicLoad{{
		Options: unordered, Events: 2, Pause: time.Second, Delay: time.Second, Do: scenarios.Work{SnoozeUntil: time.Minute, FailFirst: 1},
	}},
}

func retriedAfter(aftermath scenarios.Aftermath) scenarios.Workload {
	return scenarios.Workload{
		Guard: scenarios.Redis, ReplaceAt: time.Second, Aftermath: aftermath,
		Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{RetryDelay: 5 * time.Second}, Do: scenarios.Work{FailFirst: 1}}},
	}
}
