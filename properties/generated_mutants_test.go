package properties_test

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const apiResults = "I17 answers"

func TestGeneratedCallsKillMutantsThatNoOtherInvariantSees(t *testing.T) {
	onlyInWholeSearch(t)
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
			return generatedCase{script: script, seed: 1, bug: m.Bug()}.violates(apiResults)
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
	small := generatedCase{script: script, seed: 1, bug: m.Bug()}.shrunk(apiResults)
	if got, want := small.script.Lines(), []string{"open", "publish form=batch"}; !slices.Equal(got, want) {
		t.Errorf("shrunk to %q, want %q", got, want)
	}
	text, err := small.explain(t.TempDir())
	command := regexp.MustCompile(`go run ./cmd/simrun replay (.+)`).FindStringSubmatch(text)
	if err != nil || command == nil {
		t.Fatalf("no command in %q: %v", text, err)
	}
	file, err := os.Open(command[1])
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	saved, err := savedrun.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	again, err := saved.Again(m.Bug())
	if err != nil || !violates(again, apiResults) {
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
		run, err := generatedCase{script: script, seed: 1}.run()
		if err != nil {
			t.Fatal(err)
		}
		hashes = append(hashes, run.Journal.Hash())
	}
	if hashes[0] != hashes[1] {
		t.Errorf("one script gives the journals %v", hashes)
	}
}
