//go:build fencepost_integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	searched "github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// inReleasedModule changes into a copy of the module in which a release ran "simrun stress --keep".
func inReleasedModule(t *testing.T, release string) {
	inModule(t, stored+release+"/stress")
}

func TestReleasedPlansOfStressFindTheirBugs(t *testing.T) {
	inReleasedModule(t, "e135b990")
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
		wantBugInFirstRun(t, results, filepath.Base(filepath.Dir(path)), bug)
	}
}

func TestReleasedFileOfAcceptedFindings(t *testing.T) {
	inReleasedModule(t, "e135b990")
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

func TestReleasedPlansWithSwitchesFindTheirBugs(t *testing.T) {
	inReleasedModule(t, "1858921c")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-skip", "Alternation|DataRace")
	for test, bug := range map[string]string{
		"TestErrorPathOfFile":   "code.go:57: the test is deadlocked",
		"TestErrorPathOfSocket": "code.go:69: test panics",
		"TestFaultyExpiry":      "code.go:41: test panics",
		"TestFaultyLostUpdate":  "total is 1",
		"TestFaultyLostWakeUp":  "the test is deadlocked",
		"TestFaultyRelease":     "still busy",
		"TestFaultyStartOrder":  "the goroutines run in reverse order",
	} {
		wantBugInFirstRun(t, results, test, bug)
	}
}

// Release 0.9 keeps the same plans, byte for byte.
func TestReleasedPlansOfTheRealisticMachineFindTheirBugs(t *testing.T) {
	inReleasedModule(t, "8bad2db9")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "--margin=1s", "-skip", "Alternation|DataRace|NextMonth|Sound")
	for test, bug := range map[string]string{
		"TestErrorPathOfFile":   "code.go:57: the test is deadlocked",
		"TestErrorPathOfSocket": "code.go:69: test panics",
		"TestFaultyExpiry":      "code.go:41: test panics",
		"TestFaultyLargeRead":   "the message is incomplete",
		"TestFaultyLostUpdate":  "total is 1",
		"TestFaultyLostWakeUp":  "the test is deadlocked",
		"TestFaultyMapOrder":    "the pears come first",
		"TestFaultyRandomNames": "two names collide",
		"TestFaultyRelease":     "still busy",
		"TestFaultySelect":      "the cancellation was not noticed",
		"TestFaultyShutdown":    "the connection is not idle yet",
		"TestFaultyStartOrder":  "the goroutines run in reverse order",
		"TestTimingLateStart":   "the worker has not started",
	} {
		wantBugInFirstRun(t, results, test, bug)
	}
}

// The releases wrote the shards in the module of release 0.8. Only the paths of the home folder and
// of simrun were changed.
func TestReleasedShardsOfStressAreMerged(t *testing.T) {
	for _, release := range []string{"8bad2db9", "70830611"} {
		t.Run(release, func(t *testing.T) { mergeReleasedShards(t, release) })
	}
}

func mergeReleasedShards(t *testing.T, release string) {
	for search, want := range map[string][]string{
		"stress": {
			"--- FAIL: example.com/kept TestFaultyLostUpdate", "kept_test.go:20        mu.Lock()",
			"confirmed with the stock Go runtime, 5 of 5 runs", "--- FAIL: example.com/kept TestFaultyExpiry",
			"--- TIMING: example.com/kept TestTimingLateStart: margin 2ms",
			"2 fail, 1 depend on timing, 0 not simulated, 1 skipped, 1 pass", "2 causes:",
		},
		"against": {"new: example.com/kept TestFaultyExpiry", "unchanged: example.com/kept TestFaultyRelease"},
	} {
		shard := stored + release + "/" + search + "-shard-"
		folder := t.TempDir()
		exit, out, problems := simrun("merge", shard+"0.json", shard+"1.json", "--report", folder, "--patches", folder)
		if exit != exitViolated {
			t.Errorf("%s: exit %d: %s", search, exit, problems)
		}
		wantParts(t, out, want...)
		for _, pattern := range []string{"*TestFaultyExpiry*.html", "*.patch"} {
			if files, _ := filepath.Glob(filepath.Join(folder, pattern)); len(files) == 0 {
				t.Errorf("%s: no file matches %s", search, pattern)
			}
		}
	}
}

func TestReleasedPlanOfADataRaceFindsIt(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	inReleasedModule(t, "1858921c")
	results, _ := stressResults(t, exitViolated, "-race", "--no-real-runs", "-run", "DataRace")
	wantBugInFirstRun(t, results, "TestDataRace", "kept_test.go:143 races with kept_test.go:153")
}

// wantBugInFirstRun requires that the kept plan itself has found the bug, and not the search.
func wantBugInFirstRun(t *testing.T, results map[string]searched.Result, test, bug string) {
	t.Helper()
	if r := results[test]; r.Class != stress.Fails || r.Runs != 1 || !strings.Contains(r.Reason, bug) {
		t.Errorf("%s: want %q in the first run, got %+v", test, bug, r)
	}
}
