package properties_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Health needs a minute to fail, so these runs are long, and have work that waits, fails or takes
// long beside work that flows. I20 judges each call.
func TestHealth(t *testing.T) {
	t.Parallel()
	aim := swarm.Aim{Features: []string{"Health", "a long run", "long handlers", "Snooze"}}
	runs, both := 80, 0
	if *searchtest.Whole {
		runs = 1000
	}
	searchtest.Require(t, explore.Random{Draw: aim.Draw, Seed: 1, Runs: runs}.Rounds, func(o *explore.Outcome) {
		if o.Exercised()["I20"].Exercised > 0 && namesAndPasses(o.Run) {
			both++
		}
	})
	if 4*both < runs {
		t.Errorf("Health both failed and passed in only %d of %d runs", both, runs)
	}
}

func namesAndPasses(run *scenarios.Run) bool {
	names, passes := false, false
	for _, event := range run.Journal.Events {
		if remark, ok := event.Data.(*journal.Remark); ok && remark.Text == protocol.HealthNames {
			names = names || remark.Detail != ""
			passes = passes || remark.Detail == ""
		}
	}
	return names && passes
}
