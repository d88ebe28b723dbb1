package scenarios_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// A server does not deduplicate a write that matched nothing. So the driver can report the no-op
// of its retry, and the delayed original can still take effect. No process dies here, so no lease
// may expire.
func TestADelayedWriteThatTheDriverRetriesCostsNoLease(t *testing.T) {
	const lease, retryDelay = 30 * time.Second, 2 * time.Second
	for _, unordered := range []bool{false, true} {
		load := scenarios.Workload{
			Replicas: 2, Workers: 1, LockTimeout: lease, Through: scenarios.ThroughDriver,
			Topics: []scenarios.TopicLoad{{
				Events: 3, Do: scenarios.Work{FailFirst: 1, Time: time.Second},
				Options: engine.SubscribeOptions{Unordered: unordered, RetryDelay: retryDelay},
			}},
		}
		run := func(plan ...faults.Fault) *journal.Journal {
			run, err := load.Run(faults.Plan{Faults: plan}, 1, scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			return run.Journal
		}
		healthy := run()
		writes := noOpWrites(healthy)
		if len(writes) == 0 {
			t.Fatal("every write matched a document")
		}
		for _, point := range slices.Sorted(maps.Keys(writes)) {
			for _, occurrence := range writes[point] {
				for _, delay := range []time.Duration{time.Second, retryDelay, retryDelay + time.Second} {
					fault := faults.Fault{
						Kind: faults.LateCommand, Process: faults.AnyProcess, Point: point,
						Position: faults.Before, Occurrence: occurrence, Span: delay,
					}
					j := run(fault)
					found, later := properties.Violations(j), lastHandler(j)-lastHandler(healthy)
					if len(found) > 0 || later > lease/2 {
						t.Errorf("unordered=%v, %s: done %v later; %v", unordered, fault, later, found)
					}
				}
			}
		}
	}
}

// noOpWrites returns, for each point, the first occurrences at which a write matched nothing.
func noOpWrites(j *journal.Journal) map[string][]int {
	writes := map[string]bool{}
	for _, step := range protocol.Steps() {
		writes[string(step.Point)] = step.Write
	}
	idle, sent, current := map[string][]int{}, map[string]int{}, map[int]int{}
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Command:
			sent[data.Point]++
			current[event.Task] = sent[data.Point]
		case *journal.Reply:
			noOp := event.Kind == journal.Applied && writes[data.Point] && data.Documents == 0
			if noOp && len(idle[data.Point]) < 6 {
				idle[data.Point] = append(idle[data.Point], current[event.Task])
			}
		}
	}
	return idle
}

func lastHandler(j *journal.Journal) (started time.Duration) {
	for _, event := range j.Events {
		if event.Kind == journal.HandlerStarted {
			started = event.Time
		}
	}
	return started
}
