package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/scenarios"
)

// watched is a workload of one topic whose replica calls Health for three minutes.
func watched(topic scenarios.TopicLoad) scenarios.Workload {
	return scenarios.Workload{
		HealthEvery: 20 * time.Second, CloseAt: 3 * time.Minute, RunUntil: 3 * time.Minute, Topics: []scenarios.TopicLoad{topic},
	}
}

// ofHealth make Health miss what is stuck, or name what is not.
var ofHealth = []Mutant{
	{
		Name: "success-hides-blocked-key", What: "Health passes a failing key while other keys succeed", Caught: "I20",
		Workload: watched(scenarios.TopicLoad{
			Events: 18, Pause: 10 * time.Second, OrderingKeys: 9, Options: byKey, Do: scenarios.Work{FailFirst: 99, Only: 1},
		}),
		Source: []Rewrite{{`case failed.Number > l.RetriedAfter &&`, `case t.isSilent() && failed.Number > l.RetriedAfter &&`}},
	},
	{
		Name: "delayed-work-pages", What: "Health fails for delayed events behind a delayed head", Caught: "I20",
		Workload: watched(scenarios.TopicLoad{Events: 2, Delay: time.Hour, DelayAll: true}),
		Source:   []Rewrite{{`oldest(bson.D{is("$lte", since)}, "notBefore")`, `oldest(bson.D{is("$gt", since)}, "notBefore")`}},
	},
}
