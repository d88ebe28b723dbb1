package commandmutants

// Whether the sweep's faults reach all that the engine does.

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// checkReach requires a fault at every named command. Periodic work can share its commands' names
// with other tasks, so it also requires one at whatever each task sends in a run of many hours.
func checkReach(t *testing.T, s *sweep.Sweep) {
	faulted := s.Faulted()
	for _, step := range protocol.Steps() {
		isAtStep := func(c sweep.Command) bool { return c.Point == string(step.Point) }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(faulted)), isAtStep) {
			t.Errorf("no run has a fault at %s: add a load that reaches it to internal/enginetest/sweep", step.Point)
		}
	}
	hours := scenarios.Workload{
		Replicas: 2, PollInterval: time.Minute, HistoryRetention: time.Hour, EventRetention: 4 * time.Hour,
		RunUntil: 11 * time.Hour, Topics: []scenarios.TopicLoad{{Events: 3, Pause: time.Hour}},
	}
	run, err := hours.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range sweep.CommandsIn(run.Journal) {
		if !faulted[c] {
			t.Errorf("no run has a fault at %s in task %q: let the loads of internal/enginetest/sweep/lasting.go reach it", c.Point, c.Task)
		}
	}
}
