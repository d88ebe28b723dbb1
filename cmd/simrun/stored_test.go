package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/gate"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// stored is the corpus of what releases have written.
const stored = "../../tests/stored/testdata/"

func TestStoredShardsAreMerged(t *testing.T) {
	exit, out, problems := simrun("merge", stored+"8c02526/shard-0.json", stored+"8c02526/shard-1.json", "--json")
	var merged struct{ Runs int }
	if err := json.Unmarshal([]byte(out), &merged); err != nil || exit != exitHolds || merged.Runs == 0 {
		t.Errorf("exit %d, %v: %s%s", exit, err, out, problems)
	}
}

func TestStoredGateFiles(t *testing.T) {
	for _, name := range []string{"8c02526/init.yaml", "8c02526/every-key.yaml", "9163689b/init.yaml", "e135b990/init.yaml", "1858921c/init.yaml", "8bad2db9/init.yaml"} {
		if _, err := gate.Read(stored+name, gateCommands); err != nil {
			t.Error(err)
		}
	}
}

func TestRunsOfOtherBuildsAreShownAndJudgedAnew(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "index.txt")
	const fixture = stored + "d7c17bf/runs/crash-after-side-effect.txt.gz"
	if exit, out := sh(t, "(gzip -dc "+fixture+"; echo) >"+shell.Quote(old)); exit != 0 {
		t.Fatal(out)
	}
	for want, args := range map[string][]string{
		"another build saved this run": {"replay", old},
		"after step 300 of ":           {"replay", old, "--at", "300", "--report", t.TempDir()},
		"holds     index":              {"report", dir},
	} {
		if exit, out, problems := simrun(args...); exit != exitHolds || !strings.Contains(out, want) {
			t.Errorf("%q: exit %d, %s%s", args, exit, out, problems)
		}
	}
	if page, err := os.ReadFile(filepath.Join(dir, "index-2.html")); !bytes.Contains(page, []byte("0d3cdf53")) {
		t.Errorf("the page is not of the saved journal: %v", err)
	}
}

func TestTheSameBuildMustRepeatItsRun(t *testing.T) {
	exit, _, problems := simrun("replay", saved(t, t.TempDir(), "no-faults"), "--mutant", "publish-stores-nothing")
	if exit != exitViolated || !strings.Contains(problems, "the runs differ at step") {
		t.Errorf("exit %d, %s", exit, problems)
	}
}
