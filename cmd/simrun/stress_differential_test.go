//go:build fencepost_integration

package main

// The stock go test is the reference of stress. Add a test to the corpus for each later miss.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// flakyTest is what stress must say about a test of the corpus that can fail.
type flakyTest struct {
	class stress.Class
	// story is a part of the report.
	story string
	// often says that it fails in at least one real run of nine, so stockRuns miss it less than
	// once in a billion times.
	often bool
}

const stockRuns = 200

var flakyTests = map[string]flakyTest{
	"TestFlakyMapOrder":         {class: stress.Fails, story: "the order of the map at choices_test.go:23", often: true},
	"TestFlakyTwoRanges":        {class: stress.Fails, story: "the order of the map at choices_test.go:", often: true},
	"TestFlakyRandomNames":      {class: stress.Fails, story: "the random number at choices_test.go:43", often: true},
	"TestFlakyToken":            {class: stress.Fails, story: "the random number at choices_test.go:56", often: true},
	"TestFlakyClockSeed":        {class: stress.Fails, story: "the exact time that is read at choices_test.go:69", often: true},
	"TestFlakySelect":           {class: stress.Fails, story: "the case taken by the select at choices_test.go:88", often: true},
	"TestFlakyWithOutput":       {class: stress.Fails, story: "│ a clue", often: true},
	"TestFlakyLargeRead":        {class: stress.Fails, story: "the size of the read from a socket at choices_test.go:150"},
	"TestFlakySameSecond":       {class: stress.Timing, story: "the test binary starts at 2026-02-11T"},
	"TestFlakyNextMonth":        {class: stress.Timing, story: "the test binary starts at 2026-0"},
	"TestFlakyTwoAdds":          {class: stress.Fails, story: "switch    at schedules_test.go:20"},
	"TestFlakyPoll":             {class: stress.Fails, story: "switch    at schedules_test.go:20"},
	"TestFlakyYield":            {class: stress.Fails, story: "switch    at schedules_test.go:"},
	"TestFlakyLateStart":        {class: stress.Timing, story: "the new goroutine is late to run after"},
	"TestFlakyBusyProducer":     {class: stress.Fails, story: "switch    at schedules_test.go:"},
	"TestFlakyWholePool":        {class: stress.Timing, story: "3 more goroutines are held at the same line"},
	"TestFlakyHelperInSynctest": {class: stress.Fails, story: "the order of the map at synctest_test.go:11", often: true},
	"TestFlakyRequestsInTurn":   {class: stress.Timing, story: "pause     of 1"},
	"TestFlakyTimedSleep":       {class: stress.Timing, story: "pause     of"},
	"TestFlakyTickCount":        {class: stress.Timing, story: "pause     of"},
	"TestFlakyCountedPolls":     {class: stress.Timing, story: "pause     of 3"},
	"TestFlakyAfterABubble":     {class: stress.Fails, story: "switch    at schedules_test.go:20"},
	"TestFlakyShutdown":         {class: stress.Fails, story: "switch    at server.go:"},
}

func TestStressAgreesWithGoTest(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/differential")
	binary := filepath.Join(t.TempDir(), "stock.test")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-skip=Broken|MuchWork", ".")

	wantClass(t, results, "TestMeasuresMemory", stress.NotSimulated, "runtime.ReadMemStats")
	wantClass(t, results, "TestCountsAllocations", stress.NotSimulated, "testing.AllocsPerRun")
	wantClass(t, results, "TestTimesABubble", stress.NotSimulated, "time inside synctest.Test")
	if findings := results["TestFlakyHelperInSynctest"].Findings; len(findings) != 1 {
		t.Errorf("one assertion gives %d findings", len(findings))
	}
	if margin := results["TestFlakyRequestsInTurn"].Margin; margin < 900*time.Millisecond {
		t.Errorf("a deadline of 1s has a margin of %v", margin)
	}
	for _, test := range []string{"TestSoundSubtests", "TestSoundFixedSeed", "TestSoundSelect", "TestSoundWildcard"} {
		if runs := results[test].Runs; runs != 1 {
			t.Errorf("%s has %d runs, although nothing can vary in it", test, runs)
		}
	}
	for test, want := range flakyTests {
		lines, _ := runStock(binary, test, stockRuns)
		if want.often && len(lines) == 0 {
			t.Errorf("%s has never failed in go test", test)
		}
		for _, line := range lines {
			if !slices.ContainsFunc(results[test].Findings, func(f stress.Finding) bool { return f.Violation.Site == line }) {
				t.Errorf("%s fails at %s in go test, but not in stress", test, line)
			}
		}
		wantClass(t, results, test, want.class, want.story)
	}
	if len(results) < len(flakyTests) {
		t.Errorf("only %d sound tests have run", len(results))
	}
	for test, result := range results {
		if _, err := runStock(binary, test, stockRuns); err != nil {
			t.Errorf("%s fails in go test: %v", test, err)
		}
		if result.Class != stress.Passes || len(result.Incomplete) > 0 {
			t.Errorf("%s does not pass in stress: %+v", test, result)
		}
	}

	for test, message := range map[string]string{
		"TestBrokenLateLog":   "Log in goroutine after TestBrokenLateLog has completed",
		"TestBrokenLateError": "the worker has failed (after the test has returned)",
		"TestBrokenExit":      "unexpected call to os.Exit(0) during test",
	} {
		results, _ := stressResults(t, exitViolated, "-run=^"+test+"$", ".")
		site := results[test].Violation.Site
		if _, err := runStock(binary, test, 1); err == nil || site == "" || !strings.Contains(err.Error(), site) {
			t.Errorf("%s fails at %q in stress, and in go test with: %v", test, site, err)
		}
		wantClass(t, results, test, stress.Fails, message)
	}
}

// A whole search of these tests would take minutes, so this one ends at its first failure.
func TestAPauseOutlastsMuchWorkOfOtherGoroutines(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/differential")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "--margin=1s", "-failfast", "-run=FlakyBehindMuchWork", ".")
	wantClass(t, results, "TestFlakyBehindMuchWork", stress.Fails, "it has not flushed yet")
	results, _ = stressResults(t, exitHolds, "--margin=1s", "--budget=2s", "-run=SoundBehindMuchWork", ".")
	wantClass(t, results, "TestSoundBehindMuchWork", stress.Passes, "")
}

var loggedLine = regexp.MustCompile(`(?m)^ +(\w+_test\.go:\d+): `)

// runStock runs a test as go test does. If that fails, it returns the lines that have logged, and
// an error with the output.
func runStock(binary, test string, count int) (lines []string, err error) {
	flags := []string{"-test.run=^" + test + "$", fmt.Sprint("-test.count=", count), "-test.timeout=10m", "-test.paniconexit0"}
	out, err := exec.Command(binary, flags...).CombinedOutput()
	if err == nil {
		return nil, nil
	}
	for _, match := range loggedLine.FindAllSubmatch(out, -1) {
		lines = append(lines, string(match[1]))
	}
	slices.Sort(lines)
	return slices.Compact(lines), fmt.Errorf("%w\n%s", err, out)
}

func TestStressNamesACostlyInitializer(t *testing.T) {
	inModule(t, "testdata/differential")
	const slow = `package differential

import "crypto/sha256"

var digest = sha256.Sum256(make([]byte, 40<<20))
`
	if err := os.WriteFile("slow_test.go", []byte(slow), 0o600); err != nil {
		t.Fatal(err)
	}
	_, output := stressResults(t, exitHolds, "-run=TestSoundSameSecond", ".")
	wantParts(t, output["TestSoundSameSecond"], "costly: the package initializer at slow_test.go:5")
}
