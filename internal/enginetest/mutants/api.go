package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofAPI contradict the user's options or the API's results. The stored documents stay consistent.
var ofAPI = []Mutant{
	{
		Name: "handler-of-another-topic", What: "an event is given to the handler of another topic", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Name: "a"}, scenarios.TopicLoad{Name: "b"}),
		Source:   []Rewrite{{`:= x.topic.Handler,`, `:= x.topics.Topics[0].Handler,`}},
	},
	{
		Name: "limit-ignored", What: "MaxConcurrency is ignored", Caught: "I9",
		Workload: topics(scenarios.TopicLoad{
			Events: 4, Together: 4, Options: engine.SubscribeOptions{Unordered: true, MaxConcurrency: 1},
			Do: scenarios.Work{Time: time.Second},
		}),
		Source: []Rewrite{{`cmp.Or(o.MaxConcurrency, workers)`, `workers`}},
	},
	{
		Name: "backlog-of-the-failed", What: "Backlog counts only recent failures", Caught: "I14",
		Workload: scenarios.Workload{
			Replicas: 2, Audit: true, RollAt: time.Minute, StayFor: 2 * time.Minute,
			Topics: []scenarios.TopicLoad{{
				Options: engine.SubscribeOptions{MaxRetries: engine.NoRetries}, Do: scenarios.Work{FailFirst: 1},
			}},
		},
		Source: []Rewrite{{`ofTopic, is("status", lifecycle.Error)`, `ofTopic, is("status", lifecycle.Pending)`}},
	},
	{
		Name: "history-of-one-topic", What: "History leaves out what has succeeded", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, Audit: true, RollAt: time.Minute, StayFor: 2 * time.Minute},
		Source: []Rewrite{{
			`var created bson.D`,
			`filter = append(filter, is("status", bson.D{is("$ne", "success")})); var created bson.D`,
		}},
	},
	{
		Name: "published-twice", What: "a publication whose outcome is unknown is made again under another ID", Caught: "I17",
		Source: []Rewrite{
			{`= range timeouts {`, `= range timeouts[:1] {`},
			{
				`err := p.storeOne(ctx, event)`,
				`err := p.storeOne(ctx, event)
			if errors.Is(err, store.ErrUnknownOutcome) { event.ID = p.Host.NewID(); stamp, visible, err = p.storeOne(ctx, event) }`,
			},
		},
		Workload: scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 2}}},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: "publisher", Point: string(protocol.Publish), Position: faults.Unanswered,
			Occurrence: 1,
		}},
	},
	{
		Name: "refusal-after-lost-reply", What: "Publish reports the refusal of its second try, although the first has stored the event",
		Caught: "I17",
		Faults: []faults.Fault{
			{Kind: faults.LoseReply, Process: "publisher", Point: string(protocol.Publish), Position: faults.Unanswered, Occurrence: 1},
			inject(faults.Overload, protocol.Publish, 2, time.Second),
		},
		Source: []Rewrite{{`if try > 0 && `, `if try < 0 && `}},
	},
	{
		Name: "expires-early", What: "events are kept for a day, whatever their publisher's EventRetention", Caught: "I10",
		Source: []Rewrite{{`After(due, p.EventRetention)`, `After(due, min(p.EventRetention, 86_400e9))`}},
	},
	{
		Name: "last-message-first", What: "PublishAll stores the messages from the last to the first", Caught: "I7",
		Workload: topics(scenarios.TopicLoad{Events: 3, Together: 3}),
		Source: []Rewrite{{
			`Map(events, NewEvent.upsert)`,
			`func() []store.Statement { s := Map(events, NewEvent.upsert); slices.Reverse(s); return s }()`,
		}},
	},
	{
		Name: "leased-for-too-long", What: "a lease lasts three times the lock timeout", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`nowPlus(lockTimeout)`, `nowPlus(3 * lockTimeout)`}},
	},
	{
		Name: "runs-again-unseen", What: "a handler that was stopped runs again as the same attempt", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 40 * time.Second}}),
		Source:   []Rewrite{{`case r.cancelled:`, `case r.cancelled: if true { return outcome{action: releaseUnwanted} }`}},
		Faults: []faults.Fault{{
			Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
			Position: faults.Before, Occurrence: 1, Span: 18 * time.Second,
		}},
	},
	{
		Name: "one-heartbeat", What: "a lease counts as lost when one heartbeat has failed", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 25 * time.Second}}),
		Source: []Rewrite{{
			`gone, err := x.renew()`,
			`gone, err := x.renew(); if err != nil { gone = true; x.state.on(leaseGone); x.signal.Broadcast() }`,
		}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
			Position: faults.Before, Occurrence: 1,
		}},
	},
}
