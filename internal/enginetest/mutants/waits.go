package mutants

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Work that waits for longer than its retention, for each reason that a user may have.

// Wait is a workload in which events cannot be finished for a long time. It sets no option.
type Wait struct {
	Name     string
	Workload scenarios.Workload
	Faults   []faults.Fault
	Status   string        // with which every delivery must end
	Lasts    time.Duration // the earliest end of the last handler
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
		w.RunUntil, w.CloseAt = weeks, 2*weeks
		return w
	}
	once := func(kind faults.Kind, process string, point store.Point) []faults.Fault {
		return []faults.Fault{{Kind: kind, Process: process, Point: string(point), Position: faults.After, Occurrence: 1, Span: longWait}}
	}
	var (
		plain   scenarios.TopicLoad
		later   = scenarios.Workload{PublishAt: time.Minute}
		retired = scenarios.Workload{PublishAt: time.Minute, Replicas: 2, Deploy: true, RollAt: time.Minute + 2*time.Second}
		failing = scenarios.TopicLoad{Do: scenarios.Work{FailUntil: day, Permanent: true}}
	)
	return []Wait{
		{"an outage of half a day", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{FailUntil: day / 2}}), nil, "success", day / 2},
		{"calls that hang", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{HangFirst: 1, Only: 1}}), nil, "success", 30 * time.Minute},
		{"a delay", overWeeks(later, scenarios.TopicLoad{Delay: longWait}), nil, "success", longWait},
		{"a snooze", overWeeks(later, scenarios.TopicLoad{Do: scenarios.Work{SnoozeUntil: longWait, Only: 1}}), nil, "success", longWait},
		{
			"a pause", overWeeks(scenarios.Workload{PublishAt: day / 2}, plain),
			once(faults.PauseTopic, "worker-1", protocol.ReconcileScan), "success", longWait,
		},
		{"a group that is down", overWeeks(later, plain), once(faults.Crash, "worker-1", protocol.ReconcileScan), "success", longWait},
		{"a group that starts after its publisher", overWeeks(scenarios.Workload{JoinAt: day}, plain), nil, "success", day},
		{"a topic without a group", overWeeks(scenarios.Workload{JoinAt: longWait}, plain), nil, "success", longWait},
		{"a failure that is retried", overWeeks(scenarios.Workload{ReviewAt: longWait}, failing), nil, "success", longWait},
		{"a failure that is dismissed", overWeeks(scenarios.Workload{ReviewAt: longWait, Dismisses: true}, failing), nil, "error", 0},
		{
			"a failure in a replica that lets it expire",
			overWeeks(scenarios.Workload{ReviewAt: longWait + day, Replicas: 2, Standby: 1, Deploy: true, RollAt: day, ExpiringReplica: true}, failing),
			nil, "success", longWait,
		},
		{"nothing, and then the group is retired", overWeeks(retired, plain), nil, "success", 0},
		{
			"a publisher that sets a TTL",
			overWeeks(scenarios.Workload{ExpiringPublishers: true}, scenarios.TopicLoad{Do: scenarios.Work{SnoozeUntil: longWait}}),
			nil, "success", longWait,
		},
	}
}

// WaitFor returns the workload with the name. It panics if there is none.
func WaitFor(name string) Wait {
	all := Waits()
	return all[slices.IndexFunc(all, func(w Wait) bool { return w.Name == name })]
}
