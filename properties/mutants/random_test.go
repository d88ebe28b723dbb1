package mutants_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The search is that of "simrun explore --runs 20000". To be quick, the test runs only the cases
// that have the fault which the mutant needs.
func TestTheRandomSearchKillsMutantsOfBatches(t *testing.T) {
	program, err := built()
	if err != nil {
		t.Fatal(err)
	}
	const runs = 20_000
	for _, m := range []struct {
		name  string
		kind  faults.Kind
		point store.Point
	}{
		{"batch-half-fenced", faults.Stall, protocol.AttemptHeartbeat},
		{"batch-released-once", faults.LateCommand, protocol.AttemptClaim},
		{"batch-success-denied", faults.LoseReply, protocol.AttemptSucceed},
		{"handoff-half-matched", faults.LateCommand, protocol.OrderHandoff},
	} {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			mutant, err := mutation.Start[trials.Question, trials.Answer](program.Command(t.Context(), m.name), 0)
			if err != nil {
				t.Fatal(err)
			}
			defer mutant.Close()
			needed := func(f faults.Fault) bool { return f.Kind == m.kind && f.Point == string(m.point) }
			for run := range runs {
				if !slices.ContainsFunc(explore.Random{Seed: 1}.Case(run).Plan.Faults, needed) {
					continue
				}
				trial := trials.Trial{Drawn: run + 1}
				answer, err := mutant.Call(trials.Question{Trial: trial})
				if err != nil {
					t.Fatal(err)
				}
				if answer.Violation != "" {
					t.Logf("killed by %s: %s", trial, answer.Violation)
					holdsWithoutMutant(t, trial)
					return
				}
			}
			t.Errorf("it survives %d random runs", runs)
		})
	}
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
