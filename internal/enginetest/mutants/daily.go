package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

var (
	deploying = scenarios.Workload{
		Replicas: 2, Standby: 1, Deploy: true, RollAt: time.Second, Patience: time.Second,
		Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 20 * time.Second}}},
	}
	snoozing = scenarios.Workload{
		EventRetention: 30 * time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{SnoozeUntil: 40 * time.Second}}},
	}
	// replacing has a delayed event before the old group's cursor, and a finished one after it.
	replacing = scenarios.Workload{ReplaceAt: 20 * time.Second, Topics: []scenarios.TopicLoad{{
		Options: engine.SubscribeOptions{Unordered: true}, Events: 2, Pause: 19 * time.Second, Delay: 30 * time.Second,
	}}, StayFor: 10 * time.Second}
)

// dropStep swallows the commands of a step.
func dropStep(step store.Point) func(store.Command) (store.Reply, bool) {
	return func(c store.Command) (store.Reply, bool) { return store.Reply{Matched: 1}, c.Point == step }
}

// ofDailyUse mishandle deploys, snoozes, delays and the replacement of a group.
var ofDailyUse = []Mutant{
	{
		Name: "deploy-spends-retry", What: "a handler that Close interrupts is recorded as failed", Caught: "I14",
		Workload: deploying, Source: []Rewrite{{`case r.interrupted && atMostOnce:`, `case r.interrupted:`}},
	},
	{
		Name: "deploy-keeps-lease", What: "the attempt of an interrupted handler is not released", Caught: "I13",
		Workload: deploying, Swallow: dropStep(protocol.AttemptRelease),
	},
	{
		Name: "at-most-once-snoozes", What: "an at-most-once handler runs again after a snooze", Caught: "I5",
		Workload: topics(scenarios.TopicLoad{
			Options: engine.SubscribeOptions{Delivery: engine.AtMostOnce}, Do: scenarios.Work{SnoozeUntil: time.Second},
		}),
		Source: []Rewrite{{`case r.snoozed() && atMostOnce:`, `case false:`}},
	},
	{
		Name: "snooze-too-short", What: "a snoozed attempt is due too early", Caught: "I6",
		Workload: snoozing, Source: []Rewrite{{`Snooze(x.held(), delay,`, `Snooze(x.held(), delay/2,`}},
	},
	{
		Name: "snooze-unfenced", What: "a late snooze takes the attempt from its next worker", Caught: "I6",
		Workload: scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{
			Do: scenarios.Work{SnoozeUntil: time.Second, Time: time.Minute},
		}}},
		Faults: []faults.Fault{{
			Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.AttemptSnooze),
			Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
		}},
		Command: func(c store.Command) store.Command {
			if c.Point == protocol.AttemptSnooze {
				c.Filter = c.Filter[:1]
			}
			return c
		},
	},
	{
		Name: "snooze-checks-no-token", What: "a late snooze unlocks the attempt under its next worker", Caught: "I3",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{SnoozeUntil: time.Second, Time: time.Minute}}),
		Faults: []faults.Fault{{
			Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.AttemptSnooze),
			Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
		}},
		Source: []Rewrite{{
			`append(attempt.fence(), is(SkipRequest`,
			`append(bson.D{is("_id", attempt.Attempt), isPending, is("lockToken", present)}, is(SkipRequest`,
		}},
	},
	{
		Name: "delay-ignored", What: "a delayed event is due at once", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Delay: time.Minute}),
		Source:   []Rewrite{{`NotBefore: event.NotBefore,`, ``}},
	},
	{
		Name: "successor-skips", What: "a new group does not inherit the unfinished deliveries", Caught: "I1",
		Workload: replacing, Swallow: dropStep(protocol.SubscriptionInherit),
	},
	{
		Name: "successor-repeats", What: "a new group gets events that the old one has finished", Caught: "I11",
		Workload: replacing, Source: []Rewrite{{`finished[delivery.EventID] = !unfinished`, `_ = unfinished`}},
	},
	{
		Name: "successor-does-not-wait", What: "a new group takes over while an old handler runs", Caught: "I11",
		Workload: scenarios.Workload{
			ReplaceAt: 2 * time.Second, StayFor: time.Minute,
			Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 20 * time.Second}}},
		},
		Source: []Rewrite{{`len(running) == 0 {`, `len(running) >= 0 {`}},
	},
}
