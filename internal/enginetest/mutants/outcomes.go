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

// ofOutcomes are bugs in recorded outcomes, retention, error reporting and Close.
var ofOutcomes = []Mutant{
	{
		Name: "cursor-left-behind",
		What: "a delivery waits for ever until the cursor passes an event that is gone", Caught: "I10",
		Faults: []faults.Fault{
			{
				Kind: faults.Delete, Process: faults.AnyProcess, Point: string(protocol.DeliverySucceed),
				Position: faults.After, Occurrence: 1,
			},
			crash(string(protocol.DeliverySucceed)),
		},
		Workload: scenarios.Workload{HistoryRetention: 2 * time.Second, CloseAt: 5 * time.Minute},
		Source:   []Rewrite{awaitCursorOfDeleted},
	},
	{
		Name: "expiry-with-attempt", What: "a failed attempt gets its expiry date while its delivery is pending", Caught: "I10",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Command: at(func(c store.Command) store.Command {
			c.Pipeline = append(c.Pipeline[:len(c.Pipeline):len(c.Pipeline)],
				bson.D{{Key: "$set", Value: bson.D{{Key: "expiresAt", Value: "$endedAt"}}}})
			return c
		}, protocol.AttemptFail),
	},
	{
		Name: "retention-doubled", What: "history is kept for far longer than the options say", Caught: "I10",
		Workload: scenarios.Workload{HistoryRetention: time.Minute},
		Source:   []Rewrite{{`lifecycle.After(p.now, -kept)`, `lifecycle.After(p.now, -3*kept)`}},
	},
	{
		Name: "retention-swapped", What: "the delivery is deleted before its attempts are", Caught: "I10",
		Workload: scenarios.Workload{HistoryRetention: 2 * time.Second},
		Source: []Rewrite{
			{`Commands.DeleteAttempts(`, `Commands.DeleteDeliveries(`},
			{`Commands.DeleteDeliveries(`, `Commands.DeleteAttempts(`},
		},
	},
	{
		Name: "success-taken-for-error", What: "reconciliation treats a successful attempt as failed", Caught: "I11",
		Workload: topics(scenarios.TopicLoad{}), Faults: []faults.Fault{crash(string(protocol.AttemptSucceed))},
		Reply: replies(func(r store.Reply) store.Reply {
			documents := make([]bson.D, len(r.Documents))
			for i, d := range r.Documents {
				if documents[i] = d; document.Get(d, "status") == "success" {
					documents[i] = set(d, "status", "error")
				}
			}
			r.Documents = documents
			return r
		}, protocol.ReconcileAttempts),
	},
	{
		Name: "dated-before-cursor", What: "a delivery gets its expiry date before the cursor has passed its event", Caught: "I11",
		Workload: scenarios.Workload{Replicas: 1, HistoryRetention: 2 * time.Second, StayFor: time.Minute},
		Faults: []faults.Fault{
			stall(protocol.CursorSettle, 70*time.Second),
			{
				Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.CursorSettle),
				Position: faults.Before, Occurrence: 1, Span: 5 * time.Second,
			},
		},
		Source: []Rewrite{ignoreCursor},
	},
	{
		Name: "close-without-drain", What: "Close returns while handlers run", Caught: "I13",
		Workload: scenarios.Workload{
			Replicas: 2, CloseAt: 10 * time.Second,
			Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 45 * time.Second}}},
		},
		Source: []Rewrite{{`if !e.process.InHandler(ctx)`, `if false`}},
	},
	{
		Name: "close-leaves-one", What: "Close returns while one task still runs", Caught: "I13",
		Workload: scenarios.Workload{
			Replicas: 1, CloseAt: 2 * time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 10 * time.Second}}},
		},
		Source: []Rewrite{{`p.tasks > 0`, `p.tasks > 1`}}, Seeds: 20,
	},
	{
		Name: "close-waits-for-the-poll", What: "Close does not wake the task that waits for the next poll", Caught: "I13",
		Workload: scenarios.Workload{
			Replicas: 1, PollInterval: time.Minute, CloseAt: 2 * time.Second, Topics: []scenarios.TopicLoad{{}},
		},
		Source: []Rewrite{{`e.pollerHints.Wake()`, ``}},
	},
	{
		Name: "close-gives-up-quietly", What: "Close returns no error when it times out with handlers running", Caught: "I13",
		Workload: scenarios.Workload{Replicas: 2, RollAt: 5 * time.Second, Patience: time.Second, Topics: []scenarios.TopicLoad{
			{Events: 4, Options: unordered, Do: scenarios.Work{Time: 20 * time.Second}},
		}},
		Source: []Rewrite{{`return context.Cause(ctx)`, `return nil`}}, Seeds: 20,
	},
	{
		Name: "taken-after-leaving", What: "a process starts what it was claiming when it unsubscribed", Caught: "I13",
		Workload: scenarios.Workload{Replicas: 1, LeaveAt: time.Second, Topics: []scenarios.TopicLoad{{Options: unordered}}},
		Source: []Rewrite{
			{`return topic.Subscribed && !topic.Paused`, `return !topic.Paused`},
			{`r.unsubscribed = !x.topic.Subscribed`, `r.unsubscribed = false`},
		},
		Faults: []faults.Fault{{
			Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Unanswered, Occurrence: 1, Span: 2 * time.Second,
		}},
	},
	{
		Name: "taken-while-closing", What: "a process starts what it was claiming when Close was called", Caught: "I13",
		Workload: scenarios.Workload{
			Replicas: 2, RollAt: time.Second, Topics: []scenarios.TopicLoad{{Options: unordered, Events: 4}},
		},
		Source: []Rewrite{{`Paused && !e.Closing`, `Paused`}},
		Faults: []faults.Fault{{
			Kind: faults.Stall, Process: "worker-1", Point: string(protocol.AttemptClaim), Position: faults.Unanswered,
			Occurrence: 1, Span: 2 * time.Second,
		}},
	},
	{
		Name: "failure-as-success", What: "a failed attempt is recorded as a success", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Command: at(func(c store.Command) store.Command {
			c.Pipeline = append(c.Pipeline[:len(c.Pipeline):len(c.Pipeline)],
				bson.D{{Key: "$set", Value: bson.D{{Key: "status", Value: "success"}}}})
			return c
		}, protocol.AttemptFail),
	},
	{
		Name: "close-stops-heartbeat", What: "a closing process lets its handlers' leases expire", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, RollAt: 5 * time.Second, Topics: []scenarios.TopicLoad{
			{Events: 4, Options: unordered, Do: scenarios.Work{Time: 80 * time.Second}},
		}},
		Source: []Rewrite{{`!x.state.isOver()`, `!x.state.isOver() && !x.Closing`}}, Seeds: 20,
	},
	{
		Name: "handler-blamed", What: "a handler that was stopped because its lease seemed lost is recorded as failed",
		Caught:   "I14",
		Workload: topics(scenarios.TopicLoad{Options: single, Do: scenarios.Work{Time: time.Minute}}),
		Source:   []Rewrite{{`case r.cancelled`, `case false`}},
		Faults:   scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Unanswered, 25*time.Second)[:2],
	},
	{
		Name:   "old-order-lease",
		What:   "the next event starts under an ordering lease that is about to expire, and its first heartbeat is slow",
		Caught: "I14",
		Workload: scenarios.Workload{
			Replicas: 1, PublishAt: time.Second,
			Topics: []scenarios.TopicLoad{{Events: 5, Do: scenarios.Work{Time: 8 * time.Second}}},
		},
		// One poll then finds all events.
		Faults: []faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}},
		Source: []Rewrite{
			{`fresh := e.Now()`, `fresh := true || e.Now()`},
			{`x.nextHeartbeat(0)`, `x.Now() + x.LockTimeout/3`},
		},
	},
	{
		Name: "duration-from-creation", What: "the recorded duration counts from the creation of the attempt", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1}}),
		Command: at(func(c store.Command) store.Command {
			set, _ := document.Get(c.Pipeline[0], "$set").(bson.D)
			wrong := replaced(set, "durationMs", bson.D{{Key: "$subtract", Value: bson.A{"$$NOW", "$createdAt"}}})
			return withPipeline(c, append([]bson.D{{{Key: "$set", Value: wrong}}}, c.Pipeline[1:]...)...)
		}, protocol.AttemptSucceed),
	},
	{
		Name: "jitter-beyond-cap", What: "the jitter lengthens a backoff beyond MaxRetryDelay", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{
			Options: engine.SubscribeOptions{MaxRetries: 6, RetryDelay: 10 * time.Second, MaxRetryDelay: 10 * time.Second},
			Do:      scenarios.Work{FailFirst: 6},
		}),
		Source: []Rewrite{{`factor*spread, float64(p.MaxDelay))`, `factor, float64(p.MaxDelay)) * spread`}},
	},
	{
		Name: "give-up-early", What: "the last retry is not made", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Options: engine.SubscribeOptions{MaxRetries: 3}, Do: scenarios.Work{FailFirst: 9}}),
		Source:   []Rewrite{{`failed.Number > p.MaxRetries`, `failed.Number >= p.MaxRetries`}},
	},
	{
		Name: "heartbeat-dropped", What: "heartbeats are not sent, but count as acknowledged", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{Time: 90 * time.Second}}),
		Swallow: func(c store.Command) (store.Reply, bool) {
			return store.Reply{Matched: 1}, c.Point == protocol.AttemptHeartbeat
		},
	},
	{
		Name: "second-replica-fails", What: "a replica that creates the subscription at the same time as another fails",
		Caught:   "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{"case !store.IsDuplicateKey(err):\n\t\treturn created", `default: return created`}},
	},
	{
		Name: "fenced-out-in-silence",
		What: "no error reports that a handler has returned too late, and that its outcome does not count", Caught: "I18",
		Workload: scenarios.Workload{Replicas: 2, StayFor: 5 * time.Minute, Topics: []scenarios.TopicLoad{{Options: unordered}}},
		Source: []Rewrite{{
			"case err == nil:\n\t\t\treturn lifecycle.Attempt{}, x.fencedOut(status)",
			`case err == nil: return lifecycle.Attempt{}, nil`,
		}},
		Faults: []faults.Fault{freeze(protocol.AttemptSucceed, 40*time.Second)},
	},
	{
		Name: "headers-lost", What: "a handler does not get the headers that were published", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`headers[header.Key], _ = header.Value.(string)`, `_ = header`}},
	},
	{
		Name: "panic-succeeds", What: "a handler's panic is recorded as a success", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1, FailBy: scenarios.ByPanic}}),
		Source:   []Rewrite{{"\tfailure = &lifecycle", "\t_ = &lifecycle"}},
	},
	{
		Name: "quiet-sweep", What: "a failed scan for leftovers is not reported", Caught: "I18",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`m.Report(m.sweepLeftovers(ctx))`, `_ = m.sweepLeftovers(ctx)`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.LeftoverScan),
			Position: faults.Before, Occurrence: 1,
		}},
	},
	{
		Name: "opened-in-spite", What: "an engine opens although listing the collections failed", Caught: "I18",
		Workload: topics(scenarios.TopicLoad{Options: unordered}),
		Source:   []Rewrite{{`s.createCollections(ctx); err != nil {`, `s.createCollections(ctx); err != nil && false {`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.ListCollections),
			Position: faults.Unanswered, Occurrence: 1,
		}},
	},
	{
		Name: "claimed-unseen", What: "a claim does not set heartbeatAt", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Options: unordered}}},
		Source:   []Rewrite{{"is(\"heartbeatAt\", \"$$NOW\"),\n\t}", "}"}},
	},
	{
		Name: "lost-unnoticed",
		What: "a worker that finds an ordered topic taken does not report that its subscription check failed", Caught: "I18",
		Workload: scenarios.Workload{
			Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 3, Do: scenarios.Work{Time: time.Second}}},
		},
		Seeds: 200,
		Source: []Rewrite{{
			`return nil, e.topics.RestoreIfDeleted(e.Context, topic)`,
			`_ = e.topics.RestoreIfDeleted(e.Context, topic); return nil, nil`,
		}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.SubscriptionFind),
			Position: faults.Before, Occurrence: 5,
		}},
	},
	{
		Name: "made-in-1970", What: "the first attempt of a delivery has no creation time", Caught: "I14",
		Workload: scenarios.Workload{Replicas: 2, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 3}}},
		Source:   []Rewrite{{`delivery, 1, created, `, `delivery, 1, 0, `}},
	},
	{
		Name: "freed-until-later", What: "a released attempt keeps its lease expiry", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{}),
		Source:   []Rewrite{{`Filter: filter, Update: unlock,`, `Filter: filter, Update: bson.D{unset("lockToken")},`}},
		Faults: []faults.Fault{{
			Kind: faults.LoseCall, Process: faults.AnyProcess, Point: string(protocol.EventRead),
			Position: faults.Before, Occurrence: 1,
		}},
	},
}
