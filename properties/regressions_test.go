package properties_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/regressions"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// TestRunsThatOnceFoundABugHold runs every regression plan. scenarios/README.md has examples.
func TestRunsThatOnceFoundABugHold(t *testing.T) {
	t.Parallel()
	names := trials.Regressions()
	if len(names) == 0 {
		t.Fatal("none was kept")
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			recorded, err := trials.ReadRegression(name)
			if err != nil {
				t.Fatal(err)
			}
			run, err := recorded.Again(scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			for _, fault := range run.Unstruck {
				t.Errorf("fault not triggered, so the plan no longer tests its bug: %s", fault)
			}
			for _, violation := range properties.Violations(run.Journal) {
				t.Error(violation)
			}
		})
	}
}

// These runs have exposed a planted bug, so they fail if a similar one becomes real.
func TestRunsThatKillMutantsHold(t *testing.T) {
	t.Parallel()
	kills, err := trials.Kept(regressions.Kills)
	if err != nil || len(kills) == 0 {
		t.Fatal(len(kills), err)
	}
	searchtest.Require(t, explore.Once(explore.TrialsOf(append(trials.OfMutants(), kills...)...)...))
}
