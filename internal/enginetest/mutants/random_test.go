//go:build fencepost_integration

package mutants_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The search is that of "simrun explore --runs 20000". To be quick, the test runs only the cases
// that have the fault which the mutant needs.
func TestTheRandomSearchKillsMutantsOfBatches(t *testing.T) {
	long.Only(t)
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
			needed := func(f faults.Fault) bool { return f.Kind == m.kind && f.Point == string(m.point) }
			search(t, program, m.name, runs, func(c explore.Case) bool { return slices.ContainsFunc(c.Plan.Faults, needed) })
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

// The search is that of "simrun explore". To be quick, the test runs only the cases that have the
// features which the mutant needs.
func TestTheRandomSearchKillsMutantsWhereFeaturesMeet(t *testing.T) {
	long.Only(t)
	program, err := built()
	if err != nil {
		t.Fatal(err)
	}
	const runs = 10_000
	type workload = scenarios.Workload
	for name, needs := range map[string]func(workload) bool{
		"codec-mislabelled":         func(w workload) bool { return w.Codec == scenarios.CodecRollout },
		"codec-zeroes-payload":      func(w workload) bool { return w.Codec != "" },
		"successor-ignores-guard":   func(w workload) bool { return w.Guard != scenarios.Unguarded && w.ReplaceAt > 0 },
		"key-changes-at-removal":    func(w workload) bool { return w.Aftermath == scenarios.Removal },
		"timeout-counts-wait":       func(w workload) bool { return w.Guard == scenarios.Redis && w.Topics[0].Options.Timeout > 0 },
		"timeout-fails-snooze":      func(w workload) bool { return w.Topics[0].Do.SnoozeTimeoutsUntil > 0 },
		"stale-copies-kept":         func(w workload) bool { return w.RollBackFor > 0 && !w.RemoveCopies },
		"successor-waits-own-polls": func(w workload) bool { return w.SuccessorPoll > 0 && w.RollBackFor == 0 },
		"successor-ends-snooze":     func(w workload) bool { return w.ReplaceTwice && w.Topics[0].Do.SnoozeUntil > time.Minute },
		"retry-loses-lineage":       func(w workload) bool { return w.Guard == scenarios.Redis && w.ReplaceAt > 0 },
		"successor-ends-delayed-snooze": func(w workload) bool {
			return w.ReplaceAt > 0 && w.Topics[0].Delay > 0 && w.Topics[0].Do.SnoozeUntil > 0
		},
		"fast-path-omits-codecs":  func(w workload) bool { return w.Codec == scenarios.CodecInConsumers },
		"recovery-waits-for-scan": func(w workload) bool { return w.Topics[0].DelayAll },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			search(t, program, name, runs, func(c explore.Case) bool { return needs(c.Workload) })
		})
	}
}

// search fails the test unless one of the selected random runs kills the mutant.
func search(t *testing.T, program *planting.Program, name string, runs int, selected func(explore.Case) bool) {
	mutant, err := mutation.Start[trials.Question, trials.Answer](program.Command(t.Context(), name), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer mutant.Close()
	for run := range runs {
		if !selected(swarm.Random(1, runs).Case(run)) {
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
}
