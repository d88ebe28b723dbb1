package sweep

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Work that waits for longer than its retention, for each reason that a user may have.

// Wait is a workload in which events cannot be finished for a long time. It sets no option but
// the poll interval, which keeps its weeks cheap.
type Wait struct {
	Name     string
	Workload scenarios.Workload
	Faults   []faults.Fault
	Status   string // with which every delivery must end
}

const (
	day = 24 * time.Hour
	// longWait exceeds the default retentions, and weeks lets them pass once more.
	longWait = 8 * day
	weeks    = 17 * day
)

// Waits lists the workloads.
func Waits() []Wait {
	overWeeks := func(w scenarios.Workload, topic scenarios.TopicLoad) scenarios.Workload {
		topic.Events = 2
		w.Topics = []scenarios.TopicLoad{topic}
		w.DefaultStart = true
		w.PollInterval = 6 * time.Hour
		w.RunUntil, w.CloseAt = weeks, 2*weeks
		return w
	}
	once := func(kind faults.Kind, process string, point store.Point) []faults.Fault {
		return []faults.Fault{{Kind: kind, Process: process, Point: string(point), Position: faults.After, Occurrence: 1, Span: longWait}}
	}
	var (
		plain   scenarios.TopicLoad
		later   = scenarios.Workload{PublishAt: time.Minute}
		failing = scenarios.TopicLoad{Do: scenarios.Work{FailUntil: day, Permanent: true}}
	)
	return []Wait{
		{"an outage of half a day", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{FailUntil: day / 2}}), nil, "success"},
		{"calls that hang", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{HangFirst: 1, Only: 1}}), nil, "success"},
		{"a delay", overWeeks(later, scenarios.TopicLoad{Delay: longWait}), nil, "success"},
		{"a snooze", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{SnoozeUntil: longWait, Only: 1}}), nil, "success"},
		{
			"a pause", overWeeks(scenarios.Workload{PublishAt: day / 2}, plain),
			once(faults.PauseTopic, "worker-1", protocol.StreamOpen), "success",
		},
		{"a group that is down", overWeeks(later, plain), once(faults.Crash, "worker-1", protocol.ReconcileScan), "success"},
		{"a group that starts after its publisher", overWeeks(scenarios.Workload{JoinAt: day}, plain), nil, "success"},
		{"a failure that is retried", overWeeks(scenarios.Workload{ReviewAt: longWait}, failing), nil, "success"},
		{"a failure that is dismissed", overWeeks(scenarios.Workload{ReviewAt: longWait, Dismisses: true}, failing), nil, "error"},
		{
			"a failure in a replica that lets it expire",
			overWeeks(scenarios.Workload{ReviewAt: longWait + day, Replicas: 2, Standby: 1, Deploy: true, RollAt: day, ExpiringReplica: true}, failing),
			nil, "success",
		},
		{
			"a publisher that sets a TTL",
			overWeeks(scenarios.Workload{ExpiringPublishers: true}, scenarios.TopicLoad{Do: scenarios.Work{SnoozeUntil: longWait}}),
			nil, "success",
		},
	}
}

// WaitFor returns the workload with the name. It panics if there is none.
func WaitFor(name string) Wait {
	all := Waits()
	return all[slices.IndexFunc(all, func(w Wait) bool { return w.Name == name })]
}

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
