package properties_test

// The searches. All but the first test need -whole.

import (
	"errors"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// These small runs reach every command of the engine.
func TestEveryLoadHolds(t *testing.T) {
	t.Parallel()
	var trials []explore.Trial
	for _, load := range explore.Loads() {
		trials = append(trials, explore.Trial{Name: load.Name, Case: load.Case(1)})
	}
	searchtest.Require(t, explore.Once(trials...), func(o *explore.Outcome) {
		for _, fault := range o.Unstruck {
			if fault.Kind != faults.Drop { // fires only if there is a notification to drop
				t.Errorf("%s was not triggered in %s", fault, o.Workload)
			}
		}
	})
}

// The generator without an aim, as in "simrun explore".
func TestDrawnRunsKeepEveryInvariant(t *testing.T) {
	searchtest.OnlyInWhole(t)
	searchtest.Require(t, swarm.Random(1, 3000).Rounds)
}

// sweepSeed is opt-in: go test ./properties -run TheSweep -sweep-seed 2
var sweepSeed = flag.Uint64("sweep-seed", sweep.Usual, "the seed of the sweep")

func TestTheSweepKeepsEveryInvariant(t *testing.T) {
	searchtest.OnlyInWhole(t)
	t.Logf("the sweep has %d runs", searchtest.Require(t, sweep.New(*sweepSeed).Rounds).Runs)
}

// TestEveryCommandToleratesALostRequestOrReply fails the command of every call site.
func TestEveryCommandToleratesALostRequestOrReply(t *testing.T) {
	searchtest.OnlyInWhole(t)
	requests, err := explore.LostRequests()
	replies, failure := explore.LostReplies()
	if err = errors.Join(err, failure); err != nil || len(requests)+len(replies) < 400 {
		t.Fatalf("%d cases, %v", len(requests)+len(replies), err)
	}
	// The lost reply of a read equals its lost request: it changes nothing either way.
	replies = slices.DeleteFunc(replies, func(trial explore.Trial) bool {
		point := trial.Plan.Faults[len(trial.Plan.Faults)-1].Point
		return slices.ContainsFunc(protocol.Steps(), func(step protocol.Step) bool { return string(step.Point) == point && !step.Write })
	})
	searchtest.Require(t, explore.Once(append(requests, replies...)...))
}

// declaredPoints counts the store.Point constants in the source, independently of the table of
// steps.
func declaredPoints(t *testing.T) (count int) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../internal/protocol/steps.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(file, func(node ast.Node) bool {
		if constant, ok := node.(*ast.ValueSpec); ok {
			if kind, ok := constant.Type.(*ast.SelectorExpr); ok && kind.Sel.Name == "Point" {
				count += len(constant.Names)
			}
		}
		return true
	})
	return count
}

// everyOccurrence is opt-in: go test ./properties -run Crash -every-occurrence
var everyOccurrence = flag.Bool("every-occurrence", false,
	"crash at every occurrence of a point in every base; by default, only in the bases that reach a new point, "+
		"and all but the first stop after three")

// basesWithNewPoints leaves out each base whose points the earlier ones have all reached. The sweep
// and the generated calls crash such workloads in many more combinations.
func basesWithNewPoints(t *testing.T) (needed []explore.Base) {
	reached := map[string]bool{}
	for _, base := range explore.Bases() {
		run, err := base.Workload.Run(base.Plan, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		before := len(reached)
		for _, window := range explore.Windows(run.Journal) {
			reached[window.Point] = true
		}
		if len(reached) > before {
			needed = append(needed, base)
		}
	}
	return needed
}

// TestACrashAtEveryPointAndPositionConverges kills a process at each injection point that one event
// and two workers reach, and compares the number visited with the source.
func TestACrashAtEveryPointAndPositionConverges(t *testing.T) {
	searchtest.OnlyInWhole(t)
	crashes := explore.Crashes{Bases: explore.Bases(), Seed: 1}
	if !*everyOccurrence {
		crashes.Bases, crashes.Occurrences = basesWithNewPoints(t), 3
	}
	result := searchtest.Require(t, crashes.Rounds)
	// Three positions for each of the engine's steps and the effect, two for the start and end of a
	// handler.
	want := 3*(declaredPoints(t)+1) + 2*(len(protocol.UserSteps)-1)
	visited := len(explore.Cells()) - len(result.Unvisited())
	_, windows := result.Chains(1)
	t.Logf("point × position: %d of %d visited, at %d windows of %d bases; %d crashes are the same as others",
		visited, want, windows, len(crashes.Bases), result.Same)
	if visited != want {
		t.Errorf("not visited: %v", result.Unvisited())
	}
}
