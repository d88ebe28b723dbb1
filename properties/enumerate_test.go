package properties_test

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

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
	onlyInWholeSearch(t)
	search := explore.Exhaustive{Bases: explore.Bases(), Seed: 1}
	if !*everyOccurrence {
		search.Bases = basesWithNewPoints(t)
		search.Occurrences = 3
	}
	result, err := search.Run()
	if err != nil {
		t.Fatal(err)
	}
	// Three positions for each of the engine's steps and the effect, two for the start and end of a
	// handler.
	want := 3*(declaredPoints(t)+1) + 2*(len(protocol.UserSteps)-1)
	t.Logf("point × position: %d of %d visited, by %d crashes at %d windows of %d bases; %d are the same as others",
		result.Singles(), want, result.Runs, result.Windows, len(search.Bases), result.Same)
	if result.Singles() != want || result.Runs+result.Same != result.Windows {
		t.Errorf("not visited: %v; not triggered: %v", result.Unvisited(), result.Unstruck)
	}
	for _, failure := range explore.PerProperty(result.Failures) {
		smallest := failure.Shrink()
		t.Errorf("%s\nshrunk plan, seed %d:\n%s", explain(smallest.Outcome.Run.Journal, smallest.Violation), smallest.Outcome.Seed, smallest.Outcome.Plan)
	}
	if n := len(result.Failures); n > 0 {
		t.Errorf("%d violations in all; those above are the first of each property", n)
	}
}
