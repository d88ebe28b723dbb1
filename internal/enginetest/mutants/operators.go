package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// operated returns a workload with one replica, and a process that publishes, operates, and
// runs the collector.
func operated(replica []scenarios.Step, operator ...scenarios.Step) scenarios.Workload {
	optionsOf := func(group string) scenarios.EngineOptions {
		return scenarios.EngineOptions{Options: engine.Options{ConsumerGroup: group, EventRetention: 6 * time.Second}}
	}
	return scenarios.Workload{CloseAt: 5 * time.Minute, StayFor: 30 * time.Second, Fleet: []scenarios.Process{
		{Name: "worker", Options: optionsOf("billing"), Subscriptions: []scenarios.Subscription{{Topic: "orders"}}, Steps: replica},
		{Name: "operator", Options: optionsOf("operators"), Subscriptions: []scenarios.Subscription{{Topic: "audit"}}, Steps: operator},
	}}
}

func publishAt(at time.Duration, does ...scenarios.Call) scenarios.Step {
	return scenarios.Step{At: at, Do: scenarios.Publish, Topic: "orders", Messages: []scenarios.Message{{Number: 1, Does: does}}}
}

// ofOperators get wrong what follows an operator's action.
var ofOperators = []Mutant{
	{
		Name: "requested-skip-ignored", What: "an attempt that was skipped while it ran is retried", Caught: "I6",
		Workload: operated(nil,
			publishAt(time.Second, scenarios.Call{Takes: 5 * time.Second, Ends: scenarios.Fails}),
			scenarios.Step{At: 3 * time.Second, Do: scenarios.Skip, Group: "billing", Topic: "orders", State: operate.Pending, IfItFails: true},
		),
		Source: []Rewrite{{`if failed.SkipRequest != nil &&`, `if false &&`}},
	},
	{
		Name: "removal-frees-later-events", What: "once a topic's last group is removed, its new events wait for no next one", Caught: "I1",
		Workload: operated([]scenarios.Step{{At: time.Second, Do: scenarios.Close}},
			scenarios.Step{At: 4 * time.Second, Do: scenarios.Pause, Group: "billing", Topic: "orders"},
			scenarios.Step{At: 5 * time.Second, Do: scenarios.Remove, Group: "billing", Topic: "orders"},
			publishAt(time.Minute),
		),
		Source: []Rewrite{{`!event.PublishedBy(removed)`, `removed.IsZero()`}},
	},
}
