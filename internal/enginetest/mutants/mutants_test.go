//go:build fencepost_integration

package mutants_test

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	goleak.VerifyTestMain(m, goleak.Cleanup(func(status int) {
		if planted != nil && planted.Remove() != nil {
			status = 1
		}
		os.Exit(status)
	}))
}

// planted is the program with the mutants that rewrite source, once built has built it.
var planted *planting.Program

var built = sync.OnceValues(func() (_ *planting.Program, err error) {
	planted, err = planting.Build(context.Background(), planting.Judge)
	return planted, err
})

func TestEveryMutantIsKilledByItsPropertyWithAtMostTwoFaults(t *testing.T) {
	long.Only(t)
	kills := make([]planting.Result, len(mutants.All))
	t.Run("each", func(t *testing.T) {
		for i := range mutants.All {
			m := &mutants.All[i]
			t.Run(m.Name, func(t *testing.T) {
				t.Parallel()
				if planting.Here(m) {
					kills[i] = planting.Hunt(m, false)
				} else {
					program, err := built()
					if err != nil {
						t.Fatal(err)
					}
					if kills[i], err = program.Hunt(t.Context(), m, false); err != nil {
						t.Fatal(err)
					}
				}
				judge(t, m, kills[i])
			})
		}
	})
	alone := map[string]bool{}
	for _, kill := range kills {
		if len(kill.Properties) == 1 {
			alone[kill.Properties[0]] = true
		}
	}
	for _, property := range properties.Everything() {
		if !alone[property.ID] {
			t.Errorf("no mutant is found by %s %s alone", property.ID, property.Name)
		}
	}
}

// judge checks that the run that killed the mutant holds without it.
func judge(t *testing.T, m *mutants.Mutant, kill planting.Result) {
	if kill.Survived != "" {
		t.Fatal(kill.Survived)
	}
	t.Logf("killed in run %d by %v: %s\nshrunk plan:\n%s", kill.Runs, kill.Properties, kill.Violation, kill.Plan)
	if kill.Faults > 2 {
		t.Errorf("the shrunk plan has %d faults; at most 2 are wanted:\n%s", kill.Faults, kill.Plan)
	}
	plan, err := faults.Parse(kill.Plan)
	if err != nil {
		t.Fatal(err)
	}
	healthy, err := m.Workload.Run(plan, kill.Seed, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if found := properties.Violations(healthy.Journal); len(found) > 0 {
		t.Errorf("the engine without the bug violates it too: %s", found[0])
	}
}

func TestEveryRewriteFitsItsSource(t *testing.T) {
	if _, err := planting.Mutations("../../.."); err != nil {
		t.Error(err)
	}
}

func TestEveryPropertyHasAMutantThatItCatches(t *testing.T) {
	for _, property := range properties.Everything() {
		if !slices.ContainsFunc(mutants.All, func(m mutants.Mutant) bool { return m.Caught == property.ID }) {
			t.Errorf("no mutant is there to be caught by %s %s", property.ID, property.Name)
		}
	}
}

func TestMutantNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range mutants.All {
		if seen[m.Name] {
			t.Errorf("two mutants are named %s", m.Name)
		}
		seen[m.Name] = true
	}
}
