package properties_test

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestASnoozeSurvivesACrash(t *testing.T) {
	t.Parallel()
	// The feature: a handler that has no retries snoozes for a minute.
	topic := scenarios.TopicLoad{
		Options: engine.SubscribeOptions{MaxRetries: engine.NoRetries},
		Do:      scenarios.Work{SnoozeUntil: time.Minute},
	}
	// The fault: its worker dies just after storing the snooze, and restarts after five seconds.
	fault := faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Span: 5 * time.Second,
		Point: string(protocol.AttemptSnooze), Position: faults.After, Occurrence: 1,
	}
	run := simulate(t, explore.Case{
		Workload: scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{topic}},
		Plan:     faults.Plan{Faults: []faults.Fault{fault}},
		Seed:     1,
	})

	if len(run.Unstruck) > 0 {
		t.Errorf("these faults never fired: %v", run.Unstruck)
	}
	outcomes := scenarios.Outcomes(run.Journal)
	if len(outcomes) != 1 {
		t.Fatalf("got %d outcomes, want 1", len(outcomes))
	}
	got := outcomes[0]
	if got.Starts != 2 || got.Effects != 1 || !slices.Equal(got.Attempts, []string{"success"}) {
		t.Errorf("got %+v, want two starts, one effect and one successful attempt", got)
	}
	requireInvariants(t, run) // last, since it recycles the journal
}
