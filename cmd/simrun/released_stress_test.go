package main

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/stress"
)

// inReleasedModule changes into a copy of the module in which e135b990 ran "simrun stress --keep".
func inReleasedModule(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("files are simulated on Linux only")
	}
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("testdata/released/e135b990/stress")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(folder)
}

func TestReleasedPlansOfStressFindTheirBugs(t *testing.T) {
	inReleasedModule(t)
	plans, _ := filepath.Glob("testdata/simtest/*/*.txt") // the pattern is valid
	results, _ := stressResults(t, exitViolated, "-skip", "Accepted")
	if len(plans) != 7 || len(results) != len(plans) {
		t.Errorf("%d plans and %d results, want 7 of each", len(plans), len(results))
	}
	for _, path := range plans {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		bug, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# "), "\n")
		r := results[filepath.Base(filepath.Dir(path))]
		if r.Class != stress.Fails || r.Runs != 1 || !strings.Contains(r.Reason, bug) {
			t.Errorf("%s: want %q in the first run, got %+v", path, bug, r)
		}
	}
}

func TestReleasedFileOfAcceptedFindings(t *testing.T) {
	inReleasedModule(t)
	results, _ := stressResults(t, exitHolds, "-run", "Accepted")
	notes := strings.Join(results["TestAccepted"].Accepted, "\n")
	for _, want := range []string{
		`accepted finding: "kept_test.go:30": a known bug`,
		`not met in this search: "total is 0": fixed upstream in v2.2.3`,
	} {
		if !strings.Contains(notes, want) {
			t.Errorf("want %s, got:\n%s", want, notes)
		}
	}
}
