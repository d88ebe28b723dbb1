package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const changingPage = "../../docs/engine/changing.md"

func TestTheEditOfTheManualFitsTheEngine(t *testing.T) {
	const file = "../../engine/internal/lifecycle/attempts.go"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	edit := documented.BlockWith(t, changingPage, "failed.Number+2")
	firstLine, _, _ := strings.Cut(edit.Text, "\n")
	removed := strings.TrimPrefix(firstLine, "-")
	if got := strings.Count(string(source), removed); got != 1 {
		t.Errorf("%s has %q %d times, want once", file, removed, got)
	}
}

// The mutant number-skipped changes the retry's command as the page's edit does, and needs no
// second build.
func TestTheEditOfTheManualViolatesTheInvariantThatItShows(t *testing.T) {
	at := slices.Index(mutants.Names(), "number-skipped")
	if at < 0 {
		t.Fatal("got no mutant number-skipped, want it to stand for the page's edit")
	}
	scenario, err := scenarios.Lookup("crash-after-side-effect")
	if err != nil {
		t.Fatal(err)
	}
	mutated, err := scenario.Run(scenarios.Options{Variant: scenarios.DefaultVariant, Seed: 1, Bug: mutants.All[at].Bug()})
	if err != nil {
		t.Fatal(err)
	}
	var verdicts strings.Builder
	if err := reports.Summarize(mutated).WriteText(&verdicts); err != nil {
		t.Fatal(err)
	}
	documented.BlockWith(t, changingPage, "FAIL").ExpectIn(t, verdicts.String())
}
