package mutants

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofDefaults drop or overtake an event although no option in force asks for that.
var ofDefaults = []Mutant{
	{
		Name: "reused-key-is-silent", What: "other data under a stored key is dropped without an error", Caught: "I17",
		Workload: script("subscribe", "publish keys=reused"),
		Source:   []Rewrite{{`if err == nil && someExisted {`, `if err == nil && someExisted && false {`}},
	},
	{
		Name: "reused-key-is-silent-in-batch", What: "of two messages with one key and other data, the second is dropped", Caught: "I17",
		Workload: script("subscribe", "publish keys=twice-reused form=batch transaction=commit"),
		Source:   []Rewrite{{`k[id] = encoded{message.Data, message.Format}`, ``}},
	},
	{
		Name: "duplicate-is-an-error", What: "equal data under a stored key is reported as other data", Caught: "I17",
		Workload: script("subscribe", "publish", "publish keys=stored"),
		Command: func(c store.Command) store.Command {
			if c.Point == protocol.PublishStamps {
				c.Projection = bson.D{{Key: "sequence", Value: int32(1)}}
			}
			return c
		},
	},
	{
		Name: "ordered-topic-gives-up", What: "an ordered topic without a MaxRetries passes its head after 25 retries", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{
			Events: 2, Options: engine.SubscribeOptions{RetryMultiplier: 1}, Do: scenarios.Work{FailFirst: 28, Only: 1},
		}),
		Source: []Rewrite{{`p.MaxRetries = NoRetryLimit`, ``}},
	},
	{
		Name: "retention-not-raised", What: "a replica does not store an EventRetention that is longer than its group's", Caught: "I10",
		Workload: scenarios.Workload{
			Replicas: 2, Standby: 1, Deploy: true, RollAt: 5 * time.Second, PublishAt: 10 * time.Second, RunUntil: 2 * time.Minute,
			EventRetention: 30 * time.Second, LongerRetention: time.Hour,
		},
		Source: []Rewrite{{`wanted.Keeping.AtLeast(stored.Policy.Keeping)`, `cmp.Or(stored.Policy.Keeping, wanted.Keeping)`}},
	},
	{
		Name: "old-replica-restores-loss", What: "a replica with a lower Version stores its ExpireUnfinished", Caught: "I1",
		// The first replica has the option. It restarts after the second has subscribed, and then
		// leaves. The event fails long after that.
		Workload: scenarios.Workload{
			Replicas: 2, ExpiringReplica: true, RollAt: time.Minute, PublishAt: 5 * time.Minute, RunUntil: 10 * time.Minute,
			HistoryRetention: time.Minute, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}},
		},
		Faults: []faults.Fault{{
			Kind: faults.Crash, Process: "worker-1", Point: string(protocol.ReconcileScan), Position: faults.Before, Occurrence: 3,
			Span: 5 * time.Second,
		}},
		Source: []Rewrite{{
			`case wanted.Version < stored.Policy.Version:`,
			`case wanted.Version < stored.Policy.Version:
			next = stored.Policy
			next.Keeping = wanted.Keeping
			_, _ = r.Run(ctx, r.Commands.StoreKeeping(stored, next))`,
		}},
	},
}
