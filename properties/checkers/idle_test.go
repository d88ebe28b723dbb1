package checkers_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestTheStepLimitIsABusyLoopOnlyIfPollsDoNotExplainIt(t *testing.T) {
	load := scenarios.Workload{Replicas: 2, PollInterval: 200 * time.Millisecond, StayFor: 5 * time.Minute}
	for factor, busy := range map[int]bool{1: false, 10: true} {
		run, err := load.Run(faults.Plan{}, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		end := &run.Journal.Events[len(run.Journal.Events)-1]
		end.Data.(*journal.End).Reason, end.Step = sim.EndedStepLimit, end.Step*factor
		accused := slices.ContainsFunc(properties.Violations(run.Journal), func(v properties.Violation) bool {
			return strings.Contains(v.What, "busy loop")
		})
		if accused != busy {
			t.Errorf("%d steps in %v: accused of a busy loop: %v", end.Step, end.Time, accused)
		}
	}
}

// The takeover leaves an at-most-once event behind, so the workload waits for it until the step
// limit. Meanwhile leases of a second, pending deliveries and sweepers all cause periodic work.
// That is steady, so a part of the run shows its rate.
func TestMaintenanceAndSweepsAreNoBusyLoop(t *testing.T) {
	t.Parallel()
	file, err := os.Open("testdata/released-after-a-takeover.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	kept, err := savedrun.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	kept.Workload.CloseAt = 20 * time.Minute
	run, err := kept.Again(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	end := &run.Journal.Events[len(run.Journal.Events)-1]
	if end.Time < kept.Workload.CloseAt {
		t.Fatalf("the run has ended at %v, and no longer shows this", end.Time)
	}
	end.Data.(*journal.End).Reason = sim.EndedStepLimit
	for _, violation := range properties.Violations(run.Journal) {
		t.Error(violation)
	}
	end.Step *= 10
	if found := properties.Violations(run.Journal); len(found) != 1 || !strings.Contains(found[0].What, "busy loop") {
		t.Errorf("ten times as many steps must be a busy loop: %v", found)
	}
}
