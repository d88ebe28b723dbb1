package explore

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// crashEverywhere crashes the base at each window, and returns how many runs were pruned.
func crashEverywhere(t *testing.T, f *statePruner, base Base) (early int, err error) {
	t.Helper()
	load := Load{base.Workload, scenarios.Bug{}}
	baseline, err := load.Run(base.Plan, 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, window := range (Exhaustive{}).selectWindows(base, baseline.Journal) {
		plan := base.Plan
		plan.Faults = append(slices.Clone(plan.Faults), window.Crash())
		outcome, _, err := f.run(load, plan, 1)
		if err != nil {
			return early, err
		}
		if outcome.Journal.Ended() == "early" {
			early++
		}
		outcome.Journal.Recycle()
	}
	return early, nil
}

func TestRunsFromTheSameStateContinueIdentically(t *testing.T) {
	long.Only(t)
	for _, base := range []Base{Bases()[0], Bases()[5], Bases()[11]} {
		f := newStatePruner()
		f.verifyEvery = 1 // every run continues, and is compared
		if _, err := crashEverywhere(t, f, base); err != nil {
			t.Errorf("%s: %v", base.Name, err)
		}
	}
}

func TestSampledVerificationDetectsALossyDigest(t *testing.T) {
	for name, state := range map[string]func(uint64, digest.Sum) digest.Sum{
		"nothing":           stateDigest,
		"everything":        func(uint64, digest.Sum) digest.Sum { return 0 },
		"all but four bits": func(world uint64, remembered digest.Sum) digest.Sum { return stateDigest(world, remembered) % 16 },
	} {
		found, early := false, 0
		for _, base := range Bases()[:8] {
			f := newStatePruner()
			f.state = state
			n, err := crashEverywhere(t, f, base)
			if early += n; err != nil {
				found = true
				break
			}
		}
		if found != (name != "nothing") || early == 0 {
			t.Errorf("digest omits %s; detected: %t; %d runs ended early", name, found, early)
		}
	}
}
