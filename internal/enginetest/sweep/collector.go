package sweep

import (
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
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

// protectMany has pages of events with a TTL, and then pages of history to delete.
func protectMany(l *load) {
	l.Workload.ExpiringPublishers = true
	l.Workload.HistoryRetention = 2 * time.Second
	l.shrink(sizes.ProtectPage, sizes.ExpiryPage)
}

// collectorLoads reach the collector's commands for what has a TTL, for the options of groups, and
// for an operator's dismissal.
func collectorLoads(seed uint64) (all []*load) {
	for number, configure := range []func(*load){
		func(l *load) { l.Workload.ExpiringPublishers = true },
		func(l *load) {
			l.Workload.DefaultStart = true
			l.Workload.Groups = 2
			l.Workload.LaterGroupsAt = 2 * time.Second
			l.Workload.GroupRetention = lease
		},
		func(l *load) { // the event is deleted while its group is down, which then reports the gap
			l.Workload.ExpireUnfinished = true
			l.Workload.PublishAt = 2 * time.Second
			l.Workload.StayFor = 3 * lease
			l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
				Kind: faults.Crash, Process: "worker-1", Point: string(protocol.ReconcileScan), Position: faults.After,
				Occurrence: 1, Span: 3 * lease,
			})
		},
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

// retiredLoads leave a group without a replica before its cursor has passed its events. Within
// three polls a publisher's collector deletes the events, and then the history.
func retiredLoads(seed uint64) (all []*load) {
	const longPoll = 2 * time.Hour
	retire := func(l *load) {
		l.Workload.Replicas, l.Workload.Deploy, l.Workload.RollAt = 2, true, 2*time.Second
	}
	// The only replica comes back during a pass.
	returnAt := func(review time.Duration) func(*load) {
		return func(l *load) {
			l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
				Kind: faults.Crash, Process: "worker-1", Point: string(protocol.DeliverySucceed), Position: faults.After,
				Occurrence: 1, Span: review * longPoll,
			})
		}
	}
	for number, features := range [][]func(*load){
		{retire},
		{retire, func(l *load) { l.Workload.Groups, l.Workload.Publishers = 2, 2 }, secondTopic},
		{retire, func(l *load) { l.Workload.LegacyPublishers = 1 }},
		{retire, failPermanently, singleOut},
		{returnAt(2)},
		{returnAt(3), func(l *load) { l.Workload.EventRetention = 4 * longPoll }},
	} {
		l := newLoad(rand.New(rand.NewPCG(seed, 1<<34|uint64(number))))
		l.lasting = true
		l.Workload.Trickle = false
		l.Workload.PollInterval, l.Workload.HistoryRetention, l.Workload.EventRetention = longPoll, time.Hour, time.Hour
		l.Workload.RunUntil, l.Workload.CloseAt = 8*longPoll, 9*longPoll
		l.topic().Events, l.topic().Together = 3, 3
		for _, enable := range features {
			enable(l)
		}
		all = append(all, l)
	}
	return all
}
