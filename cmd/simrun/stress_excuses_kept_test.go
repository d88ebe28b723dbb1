//go:build fencepost_integration

package main

// An expired timer and a gap of the simulation excuse only the failures that follow from them.
// Release 0.7 has kept the plans of this module, and has reported the line that it accepts.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

const seatTaken = "the seat is taken twice"

// unexcusedBugs has a part of the failure of each faulty test.
var unexcusedBugs = map[string]string{
	"TestFaultyDeadlockAfterTheTestsDeadline": "code.go:35: the test is deadlocked",
	"TestFaultyDeadlockAfterTheCodesDeadline": "code.go:35: the test is deadlocked",
	"TestFaultyDeadlockOnAnotherGoroutine":    "the test is deadlocked",
	"TestFaultyLostCallback":                  "the test is deadlocked",
	"TestFaultyPanicAfterTheTestsDeadline":    "requests are open",
	"TestFaultyPanicAfterTheCodesTimer":       "the token has expired",
	"TestFaultyPanicInTheCodesTimer":          "the token expires in use",
	"TestFaultyPanicBesideAWatchdog":          "the token has expired",
	"TestFaultyAfterABubble":                  seatTaken,
	"TestDoubtfulAfterATimedBubble":           seatTaken,
	"TestFaultyDeadlockInABubble":             "all goroutines in bubble are blocked",
	"TestFaultyBeforeMeasuring":               seatTaken,
	"TestFaultyWhileMeasuring":                seatTaken,
	"TestFaultyBesideAFalseFailure":           seatTaken,
	"TestFaultyAfterCountingAllocations":      seatTaken,
}

func inExcusesModule(t *testing.T) { inModule(t, stored+"1858921c/excuses") }

func inExcusesModuleWithoutPlans(t *testing.T) {
	inExcusesModule(t)
	if err := os.RemoveAll("testdata"); err != nil {
		t.Fatal(err)
	}
}

func TestReleasedPlansStayFailures(t *testing.T) {
	inExcusesModule(t)
	plans, _ := filepath.Glob("testdata/simtest/*/*.txt") // the pattern is valid
	var tests []string
	for _, path := range plans {
		tests = append(tests, filepath.Base(filepath.Dir(path)))
	}
	if len(tests) != 13 {
		t.Errorf("%d plans, want 13", len(tests))
	}
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-run", strings.Join(tests, "|"))
	for _, test := range tests {
		wantBugInFirstRun(t, results, test, unexcusedBugs[test])
	}
}

func TestReleasedEntryAcceptsTheLineOfAHelper(t *testing.T) {
	inExcusesModule(t)
	results, _ := stressResults(t, exitHolds, "--no-real-runs", "-run", "Accepted")
	wantParts(t, strings.Join(results["TestAcceptedInABubble"].Accepted, "\n"), `accepted finding: "unsimulated_test.go:17"`)
}

func TestReleasedFindingsAreStillFound(t *testing.T) {
	long.Only(t)
	inExcusesModuleWithoutPlans(t)
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-skip", "Accepted")
	if verdict, _ := results["TestFaultyPanicAfterTheCodesTimer"].Findings[0].Verdict(); verdict != stress.InTheCode {
		t.Errorf("a panic after the code's own timer has the verdict %q", verdict)
	}
	for test, bug := range unexcusedBugs {
		wantClass(t, results, test, stress.Fails, bug)
	}
	for test, reason := range map[string]string{
		"TestDoubtfulAfterMetrics":       "runtime/metrics",
		"TestSoundDeadlineInABubble":     "time inside synctest.Test",
		"TestSoundWatchdogAroundABubble": "time inside synctest.Test",
		"TestSoundWaitAfterABubble":      "time inside synctest.Test",
		"TestSoundBoundOnAllocations":    "runtime.ReadMemStats",
		"TestSoundRandomAllocation":      "runtime.ReadMemStats",
		"TestSoundWaitForACollection":    "runtime.ReadMemStats",
	} {
		wantClass(t, results, test, stress.NotSimulated, reason)
	}
	if len(results) != 7 {
		t.Errorf("%d tests that give up, want 7", len(results))
	}
	for test := range results {
		wantClass(t, results, test, stress.Timing, "")
	}
}

func TestTheStockRuntimeDecidesADoubtfulFailure(t *testing.T) {
	inExcusesModuleWithoutPlans(t)
	results, output := stressResults(t, exitViolated, "-run", "DoubtfulAfterMetrics|SoundDeadline")
	wantClass(t, results, "TestDoubtfulAfterMetrics", stress.Fails, seatTaken)
	wantParts(t, output["TestDoubtfulAfterMetrics"], "confirmed with the stock Go runtime")
	wantClass(t, results, "TestSoundDeadlineInABubble", stress.NotSimulated, "not confirmed")
}

// What counts as a test's helper or timer must not change the verdicts of release 0.8.
func TestReleasedVerdictsOnHelpersAndTimersStay(t *testing.T) {
	inModule(t, stored+"8bad2db9/excuses")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-skip", controlled)
	wantClass(t, results, "TestFaultyInAFileThatImportsTesting", stress.Fails, "the token has expired")
	wantClass(t, results, "TestFaultyInAPackageThatIsNamedAsAHelper", stress.Fails, "the token has expired")
	wantBugInFirstRun(t, results, "TestFaultyForARareInput", "it is wrong for one input")
	delete(results, "TestFaultyForARareInput")
	wantClass(t, results, "TestSoundExport", stress.Passes, "")
	wantClass(t, results, "TestSoundCountOfAllocations", stress.NotSimulated, "testing.AllocsPerRun")
	if len(results) != 4 {
		t.Errorf("%d tests that give up, want 4", len(results))
	}
	for test := range results {
		wantClass(t, results, test, stress.Timing, "")
	}
}

// controlled selects tests that fail in only some schedules, so that only the control runs or
// their source can decide.
const controlled = "^Test(Race|Clock|Memory|Narrow)"

func TestControlRunsTellABugFromAGapOfTheSimulation(t *testing.T) {
	long.Only(t)
	inModule(t, stored+"8bad2db9/excuses")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-run", controlled)
	if len(results) != 38 {
		t.Errorf("%d tests, want 38", len(results))
	}
	for test := range results {
		switch {
		case strings.HasPrefix(test, "TestRace"):
			wantClass(t, results, test, stress.Fails, "the job is not counted")
		case strings.HasPrefix(test, "TestClock"):
			wantClass(t, results, test, stress.NotSimulated, "passes outside it here, which may explain")
		default:
			wantClass(t, results, test, stress.NotSimulated, "measures the real machine, which may explain")
		}
	}
}

func TestNoPlanIsKeptForAFailureOfFixedFigures(t *testing.T) {
	long.Only(t)
	inModule(t, stored+"8bad2db9/excuses")
	results, _ := stressResults(t, exitViolated, "--keep", "-run", "NarrowRangeOfMemory|RaceAfterABoundOnAllocations")
	wantClass(t, results, "TestRaceAfterABoundOnAllocations", stress.Fails, "the job is not counted")
	wantClass(t, results, "TestNarrowRangeOfMemory", stress.NotSimulated, "measures the real machine, which may explain")
	for test, want := range map[string]int{"TestRaceAfterABoundOnAllocations": 1, "TestNarrowRangeOfMemory": 0} {
		if plans, _ := filepath.Glob("testdata/simtest/" + test + "/*"); len(plans) != want {
			t.Errorf("%s has the kept plans %q, want %d", test, plans, want)
		}
	}
	// The search of the whole test reads the plans that its subtest has kept.
	tree{"ci.log": "--- FAIL: TestNarrowRangeInASubtest/row (0.00s)\n    unsimulated_test.go:1: the size is wrong\n"}.write(t)
	wantParts(t, stressOutputOf(t, exitHolds, "--from=ci.log", "--keep", "--budget=4s"), "which may explain")
}

func TestAPlanOfAFixedBugGivesAFailureOfFixedFiguresNoWeight(t *testing.T) {
	long.Only(t)
	inModule(t, stored+"8bad2db9/excuses")
	const donor = "TestRaceAfterABoundOnAllocations"
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s", "-run", donor)
	plans, _ := filepath.Glob("testdata/simtest/" + donor + "/*")
	for test, message := range map[string]string{
		"TestNarrowRangeOfMemory":    "the size is wrong", // as if all its assertions had one message
		"TestMemoryInUseAroundAFile": "the job is not counted",
	} {
		path := "testdata/simtest/" + test + "/old.txt"
		tree{path: strings.NewReplacer(donor, test, "the job is not counted", message).Replace(readFile(t, plans[0]))}.write(t)
		output := stressOutputOf(t, exitHolds, "--keep", "--no-real-runs", "--budget=2s", "-run", test)
		wantParts(t, output, "which may explain")
		wantParts(t, readFile(t, path), "switch")
	}
}

func TestAKeptPlanFailsWhereverTheFiguresGo(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
var stats runtime.MemStats
func measure() {}
func TestCount(t *testing.T) {
	measure()
	if Count(true) != 1 { t.Error("lost") }
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	editFile(t, "m_test.go", "measure() {}", "measure() { runtime.ReadMemStats(&stats) }")
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s"), "lost", "(run 1")
	if err := os.RemoveAll("testdata"); err != nil {
		t.Fatal(err)
	}
	wantParts(t, stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s"), "which may explain")
	wantParts(t, stressOutputOf(t, exitViolated, "--budget=2s"), "confirmed with the stock Go runtime")
}

func TestADoubtfulFailureLeavesAKeptPlanAlone(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	const check = `defer func() {
		if testing.AllocsPerRun(1, func() { sink = make([]byte, 64) }) != 1 { t.Error("it does not allocate once") }
	}()`
	editFile(t, "pool_test.go", "func TestWaitCountsEveryJob(t *testing.T) {", "var sink []byte\n\nfunc TestWaitCountsEveryJob(t *testing.T) {\n"+check)
	wantParts(t, stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s"), "FAIL", "(run 1")
	if plans, _ := filepath.Glob("testdata/simtest/TestWaitCountsEveryJob/*.txt"); len(plans) != 1 {
		t.Errorf("the kept plans are %q", plans)
	}
}

func TestASubtestThatMeasuresLeavesItsSiblingsTheirOwnFiles(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
func TestBoth(t *testing.T) {
	t.Run("memory", func(t *testing.T) { runtime.ReadMemStats(new(runtime.MemStats)) })
	t.Run("count", func(t *testing.T) { if Count(true) != 1 { t.Error("lost") } })
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "-run=TestBoth/count")
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s", "-v"), "--- FAIL: m TestBoth/count")
	tree{"testdata/simtest/TestBoth-count/accepted": "lost known\n"}.write(t)
	stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s")
	editFile(t, "m_test.go", `"count", func(t *testing.T)`, `"count", func(*testing.T)`) // it now has the parent's t
	stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s")
}

func TestAReadingOfTheParentLeavesASubtestItsAcceptedFindings(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
func TestBoth(t *testing.T) {
	runtime.ReadMemStats(new(runtime.MemStats))
	t.Run("other", func(t *testing.T) {})
	t.Run("count", func(t *testing.T) { if Count(true) != 1 { t.Error("lost") } })
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s"), "lost")
	tree{"testdata/simtest/TestBoth-count/accepted": "lost known\n"}.write(t)
	stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s")
}

func TestTheOldPlanOfASubtestThatNowNeedsItsSiblingAccusesNothing(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
func read() { runtime.ReadMemStats(new(runtime.MemStats)) }
func TestBoth(t *testing.T) {
	open := false
	t.Run("open", func(t *testing.T) { open = true; read() })
	t.Run("count", func(t *testing.T) { if Count(true) != 1 { t.Error("lost", open) } })
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	const flaky = `t.Run("count", func(t *testing.T) { if Count(true) != 1 { t.Error("lost", open) } })`
	for _, fixed := range []string{
		`if !open { t.Fatal("closed") }; t.Run("count", func(t *testing.T) {})`,
		`t.Run("count", func(t *testing.T) { if !open { t.Error("closed") }; read() })`,
		`t.Run("count", func(t *testing.T) { read(); if !open { t.Error("lost", open) } })`,
		`t.Run("count", func(t *testing.T) { read(); if Count(true) != 1 && !open { t.Error("lost", open) } })`,
		`read(); t.Run("count", func(t *testing.T) { if !open { t.Error("closed") } })`,
	} {
		tree{"m_test.go": strings.Replace(tests, flaky, fixed, 1)}.write(t)
		stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s")
	}
	// With fixed figures, the sibling does not help in the whole test either.
	tree{"m_test.go": strings.NewReplacer(
		"open = true; read()", "open = testing.AllocsPerRun(1, func() { sink = make([]byte, 64) }) > 0",
		"if Count(true) != 1 {", "read(); if Count(true) != 1 && !open {",
	).Replace(tests) + "\nvar sink []byte"}.write(t)
	stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s")
}

func TestThePlanOfASubtestStillFailsWhenThatBeginsToMeasure(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
func read() { runtime.ReadMemStats(new(runtime.MemStats)) }
func before() {}
func after() {}
func TestBoth(t *testing.T) {
	t.Run("memory", func(t *testing.T) { read() })
	t.Run("count", func(t *testing.T) { before(); if Count(true) != 1 { t.Fatal("lost") }; after() })
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	for _, function := range []string{"before", "after"} {
		tree{"m_test.go": strings.Replace(tests, function+"() {}", function+"() { read() }", 1)}.write(t)
		results, _ := stressResults(t, exitViolated, "--no-real-runs")
		wantBugInFirstRun(t, results, "TestBoth/count", "lost")
	}
}

func TestAReadingOfTheParentOrOfAHelperKeepsTheSubtestsTogether(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing"; "m/testutil")
func steps(t *testing.T) {
	stored := false
	t.Run("put", func(t *testing.T) { stored = true })
	t.Run("get", func(t *testing.T) { if !stored { t.Error("missing") } })
}
func TestParent(t *testing.T) { runtime.ReadMemStats(new(runtime.MemStats)); steps(t) }
func TestAfter(t *testing.T) { steps(t); runtime.ReadMemStats(new(runtime.MemStats)) }
func TestHelper(t *testing.T) { steps(t); testutil.Measure(t) }`
	const helper = `package testutil
import ("runtime"; "testing")
func Measure(*testing.T) { runtime.ReadMemStats(new(runtime.MemStats)) }`
	inRepositoryOf(t, tree{"m_test.go": tests, "testutil/memory.go": helper})
	wantParts(t, stressOutputOf(t, exitHolds, "--budget=2s", "."), "0 fail", "3 not simulated", "1 pass")
}

func TestABugInASubtestThatMeasuresIsFoundInTheWholeTest(t *testing.T) {
	long.Only(t)
	const tests = `package m
import ("runtime"; "testing")
func TestBoth(t *testing.T) {
	t.Run("other", func(t *testing.T) {})
	t.Run("count", func(t *testing.T) {
		if Count(true) != 1 { t.Error("lost") }
		runtime.ReadMemStats(new(runtime.MemStats))
	})
}`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s"), "--- FAIL: m TestBoth (", "lost")
}
