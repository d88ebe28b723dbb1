package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

// readResults reads results.json from a report folder.
func readResults(t *testing.T, folder string) (results []reports.Result) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(folder, "results.json"))
	if err != nil {
		t.Fatal(err)
	}
	var document struct{ Results []reports.Result }
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	return document.Results
}

func TestReportFlagKeepsTheNormalOutput(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "new", "folder")
	_, plain, _ := simrun("--scenario", "no-faults")
	exit, out, stderr := simrun("--scenario", "no-faults", "--report", folder)
	if exit != exitHolds || stderr != "" || !strings.HasPrefix(out, plain) ||
		!strings.Contains(out[len(plain):], "report    open "+folder) {
		t.Errorf("exit %d, %s; after what is printed without a report comes %q", exit, stderr, strings.TrimPrefix(out, plain))
	}
	if results := readResults(t, folder); len(results) != 1 || results[0].Runs != 1 || results[0].Status() != reports.Holds {
		t.Errorf("%+v", results)
	}
}

func TestASweepReportsEachVariant(t *testing.T) {
	folder := t.TempDir()
	if exit, _, stderr := simrun("--scenario", "no-faults", "--variant", "all", "--runs", "3", "--report", folder); exit != exitHolds {
		t.Fatal(stderr)
	}
	results := readResults(t, folder)
	if len(results) != 12 || slices.ContainsFunc(results, func(r reports.Result) bool { return r.Runs != 3 || len(r.Checks) < 18 }) {
		t.Errorf("%d results", len(results))
	}
}

// checkFailures reads the report of a search that has found retry-not-unique.
func checkFailures(t *testing.T, folder string) {
	violated, result := 0, readResults(t, folder)[0]
	if result.Failed == 0 || result.Failed > result.Runs {
		t.Errorf("%d of %d runs failed", result.Failed, result.Runs)
	}
	for _, check := range result.Checks {
		for _, v := range check.Violations {
			violated++
			if len(v.Lines) == 0 || !strings.Contains(v.Reproduce, "--mutant retry-not-unique") || v.Story == "" || v.Page == "" {
				t.Errorf("%s: %v, %s", check.Title(), v.Lines, v.Reproduce)
			}
		}
	}
	if violated == 0 {
		t.Error("nothing is violated")
	}
}

func TestInvalidReportFolderIsRejected(t *testing.T) {
	if exit, _, stderr := simrun("--scenario", "no-faults", "--report", "main.go/x"); exit != exitUsage ||
		!strings.Contains(stderr, "main.go") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
}
