package properties_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const apiResults = "I17 answers"

func TestGeneratedCallsKillMutantsThatNoOtherInvariantSees(t *testing.T) {
	searchtest.OnlyInWhole(t)
	tried := 0
	for _, m := range mutants.All {
		if len(m.Workload.Calls) == 0 || len(m.Source) > 0 { // a rewrite needs a program of its own
			continue
		}
		tried++
		kill, err := m.Hunt(scenarios.ShrinkFaults)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(kill.Properties, []string{"I17"}) {
			t.Errorf("%s is killed by %v", m.Name, kill.Properties)
		}
		// The generated scripts know nothing of the mutant's own.
		kills := func(script calls.Script) bool {
			outcome, err := caseOf(script, 1).Judge(m.Bug())
			return err == nil && outcome.Violates(apiResults)
		}
		if !slices.ContainsFunc(scripts(), kills) {
			t.Errorf("%s survives the generated scripts", m.Name)
		}
	}
	if tried == 0 {
		t.Error("no mutant has a script")
	}
}

func TestGeneratedCallsShrinkToARunThatReplays(t *testing.T) {
	t.Parallel()
	m := mutants.All[slices.IndexFunc(mutants.All, func(m mutants.Mutant) bool { return m.Name == "batch-reversed" })]
	script, err := calls.Parse([]string{
		"open workers=1", "subscribe unordered=yes", "pause", "publish form=batch keys=new transaction=commit delay=short", "overview",
	})
	if err != nil {
		t.Fatal(err)
	}
	result, err := explore.Search(explore.Once(explore.Trial{Case: caseOf(script, 1)}), m.Bug(), explore.Limits{})
	if err != nil || len(result.Failures) == 0 {
		t.Fatal("the mutant survives", err)
	}
	small := result.Failures[0].Shrink()
	if got, want := small.Outcome.Workload.Calls, []string{"open", "publish form=batch"}; !slices.Equal(got, want) {
		t.Errorf("shrunk to %q, want %q", got, want)
	}
	_, file, _ := strings.Cut(searchtest.Report(small.Outcome.Run, small.Violation), "replay FILE\":\n")
	saved, err := savedrun.Read(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	again, err := saved.Again(m.Bug())
	if err != nil || !explore.Judge(again).Violates(apiResults) {
		t.Errorf("the saved run does not fail again: %v", err)
	}
	healthy, err := saved.Again(scenarios.Bug{})
	if err != nil || len(properties.Violations(healthy.Journal)) > 0 {
		t.Errorf("the saved run fails without the mutant too: %v", err)
	}
}

func TestGeneratedCallsAreDeterministic(t *testing.T) {
	t.Parallel()
	script := draw(seedOf(0), calls.NewGenerator().Draw)
	if !slices.Equal(script.Lines(), scripts()[0].Lines()) {
		t.Fatal("one seed gives two scripts")
	}
	var hashes []string
	for range 2 {
		run, err := caseOf(script, 1).Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, run.Journal.Hash())
	}
	if hashes[0] != hashes[1] {
		t.Errorf("one script gives the journals %v", hashes)
	}
}
