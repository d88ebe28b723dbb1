package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofAdvice ignore what handlers and publishers ask for.
var ofAdvice = []Mutant{
	{
		Name: "permanent-retried", What: "a permanent error is retried", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1, Permanent: true}}),
		Source:   []Rewrite{{`|| advice.Permanent`, ``}},
	},
	{
		Name: "advice-not-stored", What: "the delay that a handler asks for is not recorded", Caught: "I14",
		Workload: topics(scenarios.TopicLoad{Do: scenarios.Work{FailFirst: 1, RetryAfter: time.Minute}}),
		Source:   []Rewrite{{`append(fields, f.Advice.fields()...)`, `fields`}},
	},
	{
		Name: "cap-ignored", What: "the backoff grows beyond MaxRetryDelay", Caught: "I6",
		Workload: topics(scenarios.TopicLoad{
			Options: engine.SubscribeOptions{MaxRetryDelay: time.Second}, Do: scenarios.Work{FailFirst: 2},
		}),
		Source: []Rewrite{{`cmp.Or(p.MaxDelay,`, `cmp.Or(0,`}},
	},
	{
		Name: "key-ignored", What: "publishing a key again stores a second event", Caught: "I17",
		Workload: scenarios.Workload{Keyed: true}, Faults: []faults.Fault{crash(string(protocol.Publish))},
		Source: []Rewrite{{`p.eventID(topic, message.Key)`, `p.Host.NewID()`}},
	},
}
