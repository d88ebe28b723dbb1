package mutants

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func script(calls ...string) scenarios.Workload {
	return scenarios.Workload{Calls: append([]string{"open"}, calls...)}
}

// ofCalls leave a consistent database that is not the one that the caller has asked for. Only the
// model of the generated workloads knows the difference.
var ofCalls = []Mutant{
	{
		Name: "resume-not-stored", What: "Resume reports a change, and the topic stays paused", Caught: "I17",
		Workload: script("subscribe", "pause", "resume"),
		Swallow: func(c store.Command) (store.Reply, bool) {
			return store.Reply{Matched: 1}, c.Point == protocol.TopicResume
		},
	},
	{
		Name: "batch-reversed", What: "a batch is stored backwards", Caught: "I17",
		Workload: script("subscribe", "publish form=batch transaction=commit"),
		Command: func(c store.Command) store.Command {
			if c.Point == protocol.Publish {
				c.Statements = slices.Clone(c.Statements)
				slices.Reverse(c.Statements)
			}
			return c
		},
	},
	{
		Name: "bulk-retry-of-every-topic", What: "RetryAll ignores the topic of its scope", Caught: "I17",
		Workload: script("subscribe", "subscribe topic=b", "publish topic=b handler=permanent", "retry-all"),
		Command: func(c store.Command) store.Command {
			if c.Point != protocol.OperatorRead || c.Collection != "orionjs.pulse.subscriptions" || len(c.Pipeline) == 0 {
				return c
			}
			c.Pipeline = slices.Clone(c.Pipeline)
			c.Pipeline[0] = bson.D{{Key: "$match", Value: bson.D{{Key: "consumerGroup", Value: "billing"}}}}
			return c
		},
	},
}
