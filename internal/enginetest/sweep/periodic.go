package sweep

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// periodicLoad has two replicas that run the same two periodic jobs. A job that restarts must find
// its own progress, and not that of the other.
func periodicLoad(seed uint64) *load {
	l := &load{restartsLate: true}
	l.Seed = seed
	l.Plan.Schedule = faults.Seeded
	l.Workload = scenarios.Workload{CloseAt: closeAt}
	for _, name := range []string{"billing-1", "billing-2"} {
		replica := scenarios.Process{Name: name}
		replica.Options.Options = engine.Options{ConsumerGroup: "billing", LockTimeout: lease, PollInterval: poll}
		for i, topic := range []string{"orders", "refunds"} {
			every := time.Duration(i+1) * lease / 2
			replica.Subscriptions = append(replica.Subscriptions, scenarios.Subscription{Topic: topic})
			replica.Jobs = append(replica.Jobs, scenarios.Job{
				Topic: topic, Every: every, Until: 4 * lease, Options: engine.ScheduleOptions{Every: every},
			})
		}
		l.Workload.Fleet = append(l.Workload.Fleet, replica)
	}
	return l
}
