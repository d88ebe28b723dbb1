//go:build fencepost_integration

package mutants_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// The sweep knows nothing of these mutants, and does not get their workloads.
func TestTheSweepKillsMutantsOfLaterTurns(t *testing.T) {
	long.Only(t)
	var names []string
	for _, m := range mutants.All {
		if len(m.Workload.Sizes) > 0 {
			names = append(names, m.Name)
		}
	}
	requireKills(t, sweep.NewSmall(sweep.Usual), names...)
}

func TestTheSweepKillsMutantsOfTimers(t *testing.T) {
	long.Only(t)
	requireKills(t, sweep.NewTimed(sweep.Usual), "deadline-after-order-renewal", "timeout-restarts-at-renewal", "timeout-capped-by-lease")
}

func requireKills(t *testing.T, s *sweep.Sweep, names ...string) {
	program, err := built()
	if err != nil {
		t.Fatal(err)
	}
	cases, err := s.All()
	if err != nil {
		t.Fatal(err)
	}
	runs := trials.Saved(cases)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mutant, err := mutation.Start[trials.Question, trials.Answer](program.Command(t.Context(), name), 0)
			if err != nil {
				t.Fatal(err)
			}
			defer mutant.Close()
			for i, trial := range runs {
				answer, err := mutant.Call(trials.Question{Trial: trial})
				if err != nil {
					t.Fatal(err)
				}
				if answer.Violation != "" {
					t.Logf("killed in run %d: %s", i+1, answer.Violation)
					holdsWithoutMutant(t, trial)
					return
				}
			}
			t.Errorf("it survives %d runs", len(runs))
		})
	}
}
