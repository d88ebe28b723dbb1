//go:build fencepost_integration

package mutants_test

// The generator knows nothing of the mutants, and does not get their workloads.

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// drawnRuns is as many as each test of a guarantee has by default.
const drawnRuns = 300

// Each aim gets the mutants that the invariant of its guarantee is there to catch.
func TestEachGuaranteeKillsItsMutants(t *testing.T) {
	long.Only(t)
	for id, aim := range map[string]swarm.Aim{"I2": swarm.Convergence, "I3": swarm.Fencing, "I6": swarm.NextAttempt} {
		t.Run(id, func(t *testing.T) {
			own := slices.DeleteFunc(slices.Clone(mutants.All), func(m mutants.Mutant) bool { return m.Caught != id })
			requireKilled(t, aim, own, map[string]int{"I2": 9, "I3": 21, "I6": 15}[id])
		})
	}
}

// requireKilled requires a number of kills, and not certain ones: any change of the generator
// draws other runs, and so finds other rare mutants.
func requireKilled(t *testing.T, aim swarm.Aim, all []mutants.Mutant, atLeast int) {
	random, cases := explore.Random{Draw: aim.Draw, Seed: 1}, make([]explore.Case, drawnRuns)
	for i := range cases {
		cases[i] = random.Case(i)
	}
	var killed atomic.Int64
	t.Run("each", func(t *testing.T) {
		for _, m := range all {
			t.Run(m.Name, func(t *testing.T) {
				t.Parallel()
				if kills(t, &m, cases) {
					killed.Add(1)
				} else {
					t.Log("it survives")
				}
			})
		}
	})
	t.Logf("%d of %d are killed", killed.Load(), len(all))
	if int(killed.Load()) < atLeast {
		t.Errorf("at least %d must be", atLeast)
	}
}

// kills reports whether one of the cases violates an invariant with the mutant. That case must hold
// without it.
func kills(t *testing.T, m *mutants.Mutant, cases []explore.Case) bool {
	violation := func(c explore.Case) string {
		outcome, err := c.Judge(m.Bug())
		if err != nil {
			t.Fatal(err)
		}
		defer outcome.Journal.Recycle()
		if len(outcome.Violations) == 0 {
			return ""
		}
		return outcome.Violations[0].String()
	}
	if !planting.Here(m) {
		program, err := built()
		if err != nil {
			t.Fatal(err)
		}
		mutant, err := mutation.Start[trials.Question, trials.Answer](program.Command(t.Context(), m.Name), 0)
		if err != nil {
			t.Fatal(err)
		}
		defer mutant.Close()
		violation = func(c explore.Case) string {
			answer, err := mutant.Call(trials.Question{Trial: trials.Saved([]explore.Case{c})[0]})
			if err != nil {
				t.Fatal(err)
			}
			return answer.Violation
		}
	}
	for i, c := range cases {
		if found := violation(c); found != "" {
			t.Logf("killed in run %d: %s", i+1, found)
			holdsWithoutMutant(t, trials.Saved(cases[i : i+1])[0])
			return true
		}
	}
	return false
}

func holdsWithoutMutant(t *testing.T, trial trials.Trial) {
	healthy, err := new(trials.Bench).Run(trial)
	if err != nil {
		t.Fatal(err)
	}
	if len(healthy.Violations) > 0 {
		t.Errorf("%s fails without the mutant too: %s", trial, strings.Join(healthy.Violations, "\n"))
	}
}
