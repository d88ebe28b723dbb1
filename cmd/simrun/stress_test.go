//go:build fencepost_integration

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	searched "github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// inStressModule changes into a copy of a module that does not require Fencepost.
func inStressModule(t *testing.T) { inModule(t, "testdata/stress") }

func inModule(t *testing.T, source string) {
	if runtime.GOOS != "linux" {
		t.Skip("files are simulated on Linux only")
	}
	folder := fixtureFolder(t, source)
	if err := os.CopyFS(folder, os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(folder)
}

// stressResults gives a budget that is never spent: each search ends by its number of runs.
func stressResults(t *testing.T, wantExit int, flags ...string) (results map[string]searched.Result, output map[string]string) {
	t.Helper()
	if !slices.Contains(flags, "-race") && !slices.Contains(flags, "--no-race=false") {
		flags = append(flags, "--no-race") // that build takes minutes
	}
	exit, out, stderr := simrun(append([]string{"stress", "-json", "--budget=10h", "--timeout=10m"}, flags...)...)
	if exit != wantExit {
		t.Fatalf("exit %d\n%s%s", exit, out, stderr)
	}
	results, output = map[string]searched.Result{}, map[string]string{}
	for line := range strings.Lines(out) {
		var event struct {
			Test, Output string
			Stress       *searched.Result
		}
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatal(err, line)
		}
		if output[event.Test] += event.Output; event.Stress != nil {
			results[event.Test] = *event.Stress
		}
	}
	return results, output
}

func wantClass(t *testing.T, results map[string]searched.Result, test string, class stress.Class, text string) {
	t.Helper()
	if r := results[test]; r.Class != class || !strings.Contains(r.Reason+r.Story, text) {
		t.Errorf("%s: want %q with %q, got %+v", test, class, text, r)
	}
	delete(results, test)
}

func TestStressClassifiesUnchangedTests(t *testing.T) {
	inStressModule(t)
	before, _ := filepath.Glob("*")
	results, output := stressResults(t, exitViolated, "./...")
	for test, margin := range map[string]time.Duration{"TestGenerousTimeout": time.Second, "TestPanicsIfSlow": 20 * time.Millisecond} {
		if got := results[test].Margin; got < margin || got > margin*11/10 {
			t.Errorf("%s has the margin %v, want %v", test, got, margin)
		}
		wantClass(t, results, test, stress.Timing, "")
	}
	wantClass(t, results, "TestFaultyLostUpdate", stress.Fails, "total is 1\n\nswitch    at ordinary_test.go:37")
	wantClass(t, results, "TestFaultyRelease", stress.Fails, "still busy\n\nswitch    at classes_test.go:")
	wantClass(t, results, "TestFaultyLostWakeUp", stress.Fails, "the test is deadlocked")
	wantClass(t, results, "TestFaultyParallelWait", stress.Fails, "classes_test.go:150: the test is deadlocked")
	wantClass(t, results, "TestFaultyExpiry", stress.Fails, "nil pointer dereference")
	wantClass(t, results, "TestFaultyEverywhere", stress.Fails, "it fails in go test too")
	wantClass(t, results, "TestSubprocess", stress.NotSimulated, "subprocess")
	wantClass(t, results, "TestOnlyOnARealMachine", stress.NotSimulated, stress.OnlyWhenSimulated)
	wantClass(t, results, "TestLeavesStateBehind", stress.NotSimulated, stress.DoesNotReplay)
	wantClass(t, results, "TestSkipped", stress.Skipped, "not today")
	if len(results) != 14 {
		t.Errorf("%d other tests, want 14", len(results))
	}
	for test := range results {
		wantClass(t, results, test, stress.Passes, "")
	}
	if after, _ := filepath.Glob("*"); len(after) != len(before) {
		t.Errorf("the module had %v, and now has %v", before, after)
	}

	_, line, _ := strings.Cut(reproduceLine.FindString(output["TestFaultyLostUpdate"]), " stress ")
	replayed, _ := stressResults(t, exitViolated, shellWords(line)...)
	if r := replayed["TestFaultyLostUpdate"]; r.Runs != 1 || !strings.Contains(r.Reason, "total is 1") {
		t.Errorf("%s: %+v", line, r)
	}
}

func TestStressFindsBugsOfErrorPathsAndShortMargins(t *testing.T) {
	inStressModule(t)
	results, _ := stressResults(t, exitViolated, "--faults", "--margin=100ms", "-run", "ErrorPath|Files|Slow|Generous")
	wantClass(t, results, "TestErrorPathOfFile", stress.Fails, "code.go:58: the test is deadlocked")
	wantClass(t, results, "TestErrorPathOfSocket", stress.Fails, "index out of range")
	wantClass(t, results, "TestFiles", stress.Passes, "")
	wantClass(t, results, "TestPanicsIfSlow", stress.Fails, "is below 100ms")
	wantClass(t, results, "TestGenerousTimeout", stress.Timing, "")
}

func TestTheGateKeepsAndAcceptsFindingsOfStress(t *testing.T) {
	inStressModule(t)
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("fencepost.yaml", "stress: {packages: [.], run: LostUpdate, budget: 10h, short: true, no-race: true}\nreport: out\n")
	if exit, out, stderr := simrun("gate"); exit != exitViolated || !strings.Contains(out, "kept ") {
		t.Fatal(exit, out, stderr)
	}
	for pattern, want := range map[string]string{
		"out/*.sarif": `"ordinary_test.go"`, "out/*.xml": "total is 1", "out/*LostUpdate.html": " --replay ",
	} {
		files, _ := filepath.Glob(pattern)
		if text, _ := os.ReadFile(strings.Join(files, "")); !strings.Contains(string(text), want) {
			t.Errorf("%s: %v lacks %s", pattern, files, want)
		}
	}
	if results, _ := stressResults(t, exitViolated, "-run", "LostUpdate"); results["TestFaultyLostUpdate"].Runs != 1 {
		t.Errorf("the kept plan did not run first: %+v", results)
	}
	write("testdata/simtest/TestFaultyLostUpdate/accepted", "ordinary_test.go:44 a known bug\n")
	if _, output := stressResults(t, exitHolds, "-run", "LostUpdate"); !strings.Contains(output["TestFaultyLostUpdate"], "accepted finding: ") {
		t.Error(output)
	}
}

func TestStressKeepsPlansOnlyInTheUsersModule(t *testing.T) {
	long.Only(t)
	inStressModule(t)
	folder, _ := os.Getwd()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("go.mod", []byte("module user\ngo 1.26\nrequire example.com/stress v0.0.0\nreplace example.com/stress => "+folder), 0o600); err != nil {
		t.Fatal(err)
	}
	kept := func() string {
		results, _ := stressResults(t, exitViolated, "--keep", "-run", "LostUpdate", "example.com/stress")
		return results["TestFaultyLostUpdate"].Kept
	}
	if path := kept(); path != "" {
		t.Errorf("it has written %s into a dependency", path)
	}
	t.Chdir(folder)
	if path := kept(); !strings.HasPrefix(path, folder) {
		t.Errorf("%q is not in %s", path, folder)
	}
}

// needsRaceDetector skips a test in a build without C. ".ci/long race-patched" runs those.
func needsRaceDetector(t *testing.T) {
	t.Helper()
	if os.Getenv("CGO_ENABLED") == "0" {
		t.Skip("the race detector needs CGO_ENABLED=1")
	}
}

func TestStressFindsDataRaces(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	inStressModule(t)
	results, _ := stressResults(t, exitViolated, "-race", "-run", "Race|Subtests|Synctest|Server")
	wantClass(t, results, "TestRace", stress.Fails, "races with")
	for test := range results {
		wantClass(t, results, test, stress.Passes, "")
	}

	results, output := stressResults(t, exitViolated, "--no-race=false", "-run", "Race") // the default
	wantClass(t, results, "TestRace", stress.Fails, "races with")
	for _, want := range []string{" -race -run ", "confirmed with the stock Go runtime"} {
		if !strings.Contains(output["TestRace"], want) {
			t.Errorf("want %q in:\n%s", want, output["TestRace"])
		}
	}
}

func TestStressPausesInsideATestedStandardPackage(t *testing.T) {
	long.Only(t)
	inStressModule(t)
	// An aimed search ends soon after its match. A complete one would take minutes, on one core.
	results, _ := stressResults(t, exitViolated, "--failure=sql_test.go", "--no-real-runs", "-run", "^TestIssue20575$", "database/sql")
	wantClass(t, results, "TestIssue20575", stress.Timing, ", in sql.")
}

func TestStressRefusesBadFlags(t *testing.T) {
	for line, want := range map[string]string{
		"--plan nonsense": "--plan", "--delve": "need --replay", "--run (": "regular expressions", "--budget 0": "positive duration",
		"--race --no-race": "exclude each other", "-count=5": "count", "-cpu=1,4": "cpu",
	} {
		if exit, _, stderr := simrun(strings.Fields("stress " + line)...); exit != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %s", line, exit, stderr)
		}
	}
}
