package sweep

import (
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// The loads that reach the commands of the collector.

// retainBriefly lets events outlive their retention within a short run, so that the collector
// reviews them at every stage.
func retainBriefly(l *load) {
	l.Workload.EventRetention = poll
	l.Workload.StayFor = max(l.Workload.StayFor, 2*poll)
}

// collectMany has pages of events that are held, and then deleted.
func collectMany(l *load) {
	retainBriefly(l)
	l.topic().Do.SnoozeUntil = 3 * poll
	l.shrink(sizes.CollectPage)
}

// collectorLoads reach the collector's commands for what has a TTL, and an operator's dismissal.
func collectorLoads(seed uint64) (all []*load) {
	for number, configure := range []func(*load){
		func(l *load) { l.Workload.ExpiringPublishers = true },
		func(l *load) { l.Workload.DefaultStart = true },
		func(l *load) {
			l.Workload.ReviewAt = lease
			l.Workload.Dismisses = true
		},
		func(l *load) {
			l.Workload.Replicas = 2
			l.Workload.Standby = 1
			l.Workload.Deploy = true
			l.Workload.RollAt = 3 * lease
			l.Workload.RunUntil = 4 * lease
			l.Workload.ExpiringReplica = true
			l.Workload.EventRetention = 0 // the deploy would outlast a brief one
		},
	} {
		l := newLoad(rand.New(rand.NewPCG(seed, 1<<33|uint64(number))))
		l.Workload.JoinAt = time.Second
		failPermanently(l)
		retainBriefly(l)
		configure(l)
		all = append(all, l)
	}
	return all
}
