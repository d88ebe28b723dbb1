package museum_test

import (
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/museum"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	goleak.VerifyTestMain(m)
}

// The default is small; .ci/long uses more.
var seeds = flag.Uint64("seeds", 10, "number of seeds for each fixed twin")

func run(t testing.TB, e *museum.Exhibit, o museum.Options) *museum.Result {
	t.Helper()
	result, err := e.Run(o)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func each(t *testing.T, check func(t *testing.T, e *museum.Exhibit)) {
	for i := range museum.Exhibits {
		t.Run(museum.Exhibits[i].Name, func(t *testing.T) { check(t, &museum.Exhibits[i]) })
	}
}

func TestFaultyTwinViolatesItsInvariantInOneRun(t *testing.T) {
	each(t, func(t *testing.T, e *museum.Exhibit) {
		result := run(t, e, museum.Options{Seed: 1})
		if result.Broken == nil || result.Struck != len(e.Faults) {
			t.Fatalf("violation: %v, %d of %d faults injected", result.Broken, result.Struck, len(e.Faults))
		}
	})
}

func TestFaultyTwinPassesWithoutTheFault(t *testing.T) {
	each(t, func(t *testing.T, e *museum.Exhibit) {
		undisturbed := *e
		undisturbed.Faults = nil
		for seed := range uint64(20) {
			if result := run(t, &undisturbed, museum.Options{Seed: seed, Shuffled: true}); result.Broken != nil || result.Finished == 0 {
				t.Errorf("seed %d: %v, %d finished", seed, result.Broken, result.Finished)
			}
		}
	})
}

func TestEveryFaultOfAnExhibitIsNeeded(t *testing.T) {
	each(t, func(t *testing.T, e *museum.Exhibit) {
		for i := range e.Faults {
			fewer := *e
			fewer.Faults = slices.Delete(slices.Clone(e.Faults), i, i+1)
			if result := run(t, &fewer, museum.Options{Seed: 1}); result.Broken != nil {
				t.Errorf("without fault %d: %v", i+1, result.Broken)
			}
		}
	})
}

func TestFixedTwinPassesAndFinishesJobs(t *testing.T) {
	each(t, func(t *testing.T, e *museum.Exhibit) {
		injected := 0
		for seed := range *seeds {
			result := run(t, e, museum.Options{Fixed: true, Seed: seed, Shuffled: true})
			if injected += result.Struck; result.Broken != nil || result.Finished == 0 {
				t.Fatalf("seed %d: %v, %d finished\n%s", seed, result.Broken, result.Finished, strings.Join(result.Journal.Lines(), "\n"))
			}
		}
		if injected == 0 {
			t.Error("no fault was injected")
		}
	})
}

func TestSameSeedGivesTheSameJournal(t *testing.T) {
	each(t, func(t *testing.T, e *museum.Exhibit) {
		for _, fixed := range []bool{false, true} {
			o := museum.Options{Fixed: fixed, Seed: 7, Shuffled: true}
			first := run(t, e, o).Journal
			if err := run(t, e, o).Journal.Compare(first.Lines()); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestAnUnknownExhibitIsNamed(t *testing.T) {
	_, err := museum.Lookup("mona-lisa")
	if !errors.Is(err, museum.ErrUnknown) || !strings.Contains(err.Error(), "mona-lisa") || !strings.Contains(err.Error(), "river-1302") {
		t.Error(err)
	}
	for _, e := range museum.Exhibits {
		if found, err := museum.Lookup(e.Name); err != nil || found.Name != e.Name {
			t.Error(e.Name, err)
		}
	}
}

func BenchmarkExhibits(b *testing.B) {
	for i := range museum.Exhibits {
		b.Run(museum.Exhibits[i].Name, func(b *testing.B) {
			for b.Loop() {
				run(b, &museum.Exhibits[i], museum.Options{Seed: 1})
			}
		})
	}
}
