package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofAnswers do something else than what users have asked for, or been told. The engine's own
// documents agree with each other all the same.
var ofAnswers = []Mutant{
	{
		Name: "handler-of-another-topic", What: "an event is given to the handler of another topic", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Name: "a"}, scenarios.TopicLoad{Name: "b"}),
		Source:   []Rewrite{{`deliver := x.topic.deliver`, `deliver := w.subscriptions.topics[0].deliver`}},
	},
	{
		Name: "limit-ignored", What: "MaxConcurrency is ignored", Caught: "I9",
		Workload: topics(scenarios.TopicLoad{
			Events: 4, Together: 4, Options: engine.SubscribeOptions{Unordered: true, MaxConcurrency: 1}, Do: scenarios.Work{Time: time.Second},
		}),
		Source: []Rewrite{{`if o.MaxConcurrency == 0 {`, `if true {`}},
	},
	{
		Name: "backlog-of-the-failed", What: "Backlog counts only recent failures", Caught: "I14",
		Workload: scenarios.Workload{
			Replicas: 2, Audit: true, RollAt: time.Minute, StayFor: 2 * time.Minute,
			Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{MaxRetries: engine.NoRetries}, Do: scenarios.Work{FailFirst: 1}}},
		},
		Source: []Rewrite{{`ofTopic, is("status", statusError)`, `ofTopic, is("status", statusPending)`}},
	},
	{
		Name: "history-of-one-topic", What: "History leaves out what has succeeded", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, Audit: true, RollAt: time.Minute, StayFor: 2 * time.Minute},
		Source:   []Rewrite{{`var created bson.D`, `filter = append(filter, is("status", bson.D{is("$ne", statusSuccess)})); var created bson.D`}},
	},
	{
		Name: "published-twice", What: "a publication whose outcome is unknown is made again under another ID", Caught: "I17",
		Source: []Rewrite{{`try < publishTries`, `try < 1`}, {
			"stored, err := e.storeEvent(ctx, id, fields)\n",
			"stored, err := e.storeEvent(ctx, id, fields)\nif errors.Is(err, store.ErrUnknownOutcome) { id = e.host.NewID(); stored, err = e.storeEvent(ctx, id, fields) }\n",
		}},
		Workload: scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 2}}},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: "publisher", Point: string(protocol.Publish), Position: faults.Unanswered, Occurrence: 1,
		}},
	},
	{
		Name: "expires-early", What: "events are kept for a day, whatever their publisher's EventRetention", Caught: "I10",
		Source: []Rewrite{{`after(bson.NewDateTimeFromTime(e.serverNow()), e.options.EventRetention)`, `after(bson.NewDateTimeFromTime(e.serverNow()), min(e.options.EventRetention, oneDay))`}},
	},
	{
		Name: "last-message-first", What: "PublishAll stores the messages from the last to the first", Caught: "I7",
		Workload: topics(scenarios.TopicLoad{Events: 3, Together: 3}),
		Source: []Rewrite{{
			`command.Statements = append(command.Statements, store.Statement{Filter: filter, Update: update, Upsert: true})`,
			`command.Statements = append([]store.Statement{{Filter: filter, Update: update, Upsert: true}}, command.Statements...)`,
		}},
	},
	{
		Name: "leased-for-too-long", What: "a lease lasts three times the lock timeout", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`endAfter(options.LockTimeout)`, `endAfter(3 * options.LockTimeout)`}},
	},
	{
		Name: "runs-again-unseen", What: "a handler that was stopped runs again as the same attempt", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 40 * time.Second}}),
		Source: []Rewrite{{
			`return x.fail(failure{code: CodeWorkerLost, name: "LeaseLost"`,
			`if w := x.workers; true { x.refuse(w.context); return nil }
			return x.fail(failure{code: CodeWorkerLost, name: "LeaseLost"`,
		}},
		Faults: []faults.Fault{{
			Kind: faults.Partition, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat), Position: faults.Before, Occurrence: 1, Span: 18 * time.Second,
		}},
	},
	{
		Name: "one-heartbeat", What: "a lease counts as lost when one heartbeat has failed", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered, Do: scenarios.Work{Time: 25 * time.Second}}),
		Source:   []Rewrite{{`err := x.renew()`, `err := x.renew(); x.lost = x.lost || err != nil; x.signal.Broadcast()`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat), Position: faults.Before, Occurrence: 1,
		}},
	},
}
