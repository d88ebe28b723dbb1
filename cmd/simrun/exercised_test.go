package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

func TestGateDemandsThatInvariantsAreExercised(t *testing.T) {
	t.Parallel()
	for minimum, want := range map[string]struct {
		exit int
		text string
	}{
		"{I2: 3}":          {exitHolds, "GATE PASSED"},
		"{I2: 4}":          {exitViolated, "exercised: I2 convergence in 3 runs, required: 4\n"},
		"4":                {exitViolated, "; I17 API results in 3 runs, required: 4; I18"},
		"{all: 4, I1: 0}":  {exitViolated, "exercised: I2 convergence in 3 runs, required: 4; I3"},
		"{I2: }":           {exitUsage, "exercised.I2: \"\""},
		"":                 {exitUsage, "exercised: \"\""},
		"{I99: 1}":         {exitUsage, "search[0].exercised.I99: unknown key; the keys are all, I1, "},
		"-1":               {exitUsage, "must be a number of runs"},
		"{I2: frequently}": {exitUsage, "exercised.I2: \"frequently\""},
	} {
		exit, out, stderr := simrun("gate", writeGateFile(t, "search: [{strategy: random, runs: 3, exercised: "+minimum+"}]"))
		if exit != want.exit || !strings.Contains(out+stderr, want.text) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s%s", minimum, exit, want.exit, want.text, out, stderr)
		}
	}
}

func TestShardsOfEarlierVersionsMergeWithoutCounts(t *testing.T) {
	t.Parallel()
	_, shard, _ := simrun("explore", "--strategy", "random", "--runs", "3", "--shard", "0/1")
	var old map[string]json.RawMessage
	if err := json.Unmarshal([]byte(shard), &old); err != nil {
		t.Fatal(err)
	}
	delete(old, "Counted")
	oldShard, err := json.Marshal(old)
	if err != nil {
		t.Fatal(err)
	}
	merge := func(shard string, flags ...string) string {
		file := filepath.Join(t.TempDir(), "shard.json")
		if err := os.WriteFile(file, []byte(shard), 0o600); err != nil {
			t.Fatal(err)
		}
		exit, out, stderr := simrun(append(append([]string{"merge"}, flags...), file)...)
		if exit != exitHolds {
			t.Fatalf("exit %d, %s", exit, stderr)
		}
		return out
	}
	var merged struct{ Exercised explore.Exercised }
	if err := json.Unmarshal([]byte(merge(shard, "--json")), &merged); err != nil || merged.Exercised["I2"].Exercised != 3 {
		t.Errorf("%v, %v", merged, err)
	}
	if out := merge(string(oldShard)); !strings.Contains(out, "exercised each invariant: unknown") || strings.Contains(out, "not exercised") {
		t.Error(out)
	}
}

func TestSeveralRunsOfAScenarioSayWhatTheyDidNotCheck(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	exit, out, stderr := simrun("--scenario", "no-faults", "--runs", "3", "--report", folder)
	junit, err := os.ReadFile(filepath.Join(folder, "junit.xml"))
	if exit != exitHolds || err != nil || !strings.Contains(out, "Not exercised, or always excused: I6 exactly one next attempt, ") ||
		!strings.Contains(string(junit), `<skipped message="not exercised"`) {
		t.Errorf("exit %d, %v: %s%s\n%s", exit, err, out, stderr, junit)
	}
}
