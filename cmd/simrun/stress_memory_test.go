//go:build fencepost_integration

package main

// Release 0.8 did not search a test beyond its first reading of memory statistics. So nothing
// that follows only from the fixed figures may make such a test fail.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

const measuringTests = `package m
import ("runtime"; "sync"; "testing")
var sink []byte
var _ sync.Mutex
func one() { sink = make([]byte, 64) }
func deep(n int) int { if n == 0 { return 0 }; return deep(n-1) + 1 }
func logHeap(t *testing.T) { var m runtime.MemStats; runtime.ReadMemStats(&m); t.Log(m.HeapAlloc) }
`

func TestAChangedNumberOfProcessorsCastsDoubtOnATestThatMeasures(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func TestCounted(t *testing.T) {
	procs := 0
	testing.AllocsPerRun(1, func() { procs = runtime.GOMAXPROCS(0) })
	if Count(true) != 1 && procs != 1 { t.Error("wrong") }
}
func TestBefore(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	if Count(true) != 1 && runtime.GOMAXPROCS(0) != 1 { t.Fatal("wrong") }
	logHeap(t)
}
func TestInside(t *testing.T) {
	testing.AllocsPerRun(1, func() { if Count(true) != 1 && runtime.GOMAXPROCS(0) != 1 { t.Error("wrong") } })
}
func TestFaulty(t *testing.T) {
	pool := sync.Pool{New: func() any { return 1 }}
	t.Log(testing.AllocsPerRun(1, func() { pool.Put(pool.Get()) }), runtime.NumCPU())
	if runtime.GOMAXPROCS(0) > 0 && Count(true) != 1 { t.Error("lost") }
}
func TestByHand(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	runtime.ReadMemStats(new(runtime.MemStats))
	if Count(true) != 1 && runtime.GOMAXPROCS(0) != 1 { t.Error("wrong") }
}`})
	results, _ := stressResults(t, exitViolated, "--no-real-runs")
	wantClass(t, results, "TestFaulty", stress.Fails, "lost")
	for _, test := range []string{"TestCounted", "TestBefore", "TestInside", "TestByHand"} {
		wantClass(t, results, test, stress.NotSimulated, "which may explain")
	}
}

func TestALoopThatAFigureKeepsSpinningIsDoubtful(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func TestSpin(t *testing.T) {
	n := testing.AllocsPerRun(1, one)
	if Count(true) != 1 { for x := 0.0; x < 10; x += n {} }
}`})
	wantParts(t, stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s"), "which may explain", "spins")
}

func TestAFatalErrorAfterAReadingIsDoubtfulUnlessItsPlanIsKept(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "small_test.go": smallStacks, "m_test.go": measuringTests + `
func count() int { return 0 }
func TestDeep(t *testing.T) {
	n := count()
	if Count(true) != 1 { deep(n - 1) }
}`})
	wantParts(t, stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s"), "stack overflow", "the switches that it needs are not known")
	editFile(t, "m_test.go", "int { return 0 }\nfunc TestDeep", "int { return int(testing.AllocsPerRun(1, one)) }\nfunc TestDeep")
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s"), "stack overflow")
	editFile(t, "m_test.go", "	n := count()", "	n := count()\n") // now it may be another overflow
	wantParts(t, stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s"), "which may explain", "stack overflow")
}

func TestAFatalErrorBesideASubtestThatMeasuresIsAFailure(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "small_test.go": smallStacks, "m_test.go": measuringTests + `
func TestFaulty(t *testing.T) {
	t.Run("memory", func(t *testing.T) { logHeap(t) })
	t.Run("deep", func(t *testing.T) { if Count(true) != 1 { deep(-1) } })
}
func TestSound(t *testing.T) {
	t.Run("one", func(t *testing.T) {})
	t.Run("two", func(t *testing.T) {})
	deep(int(testing.AllocsPerRun(1, one)) - 1)
}`})
	results, _ := stressResults(t, exitViolated, "--no-real-runs")
	wantClass(t, results, "TestFaulty/deep", stress.Fails, "stack overflow")
	wantClass(t, results, "TestSound", stress.NotSimulated, "which may explain")
	stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s", "-run=Sound")
}

func TestTheListingOfSubtestsEndsAtAReading(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "small_test.go": smallStacks, "m_test.go": measuringTests + `
func TestBoth(t *testing.T) {
	done := 0
	t.Run("memory", func(t *testing.T) { done++; logHeap(t) })
	t.Run("count", func(t *testing.T) { done++; if Count(true) != 1 { t.Error("lost") } })
	logHeap(t)
	deep(done - 1)
}`})
	results, _ := stressResults(t, exitHolds, "--no-real-runs")
	wantClass(t, results, "TestBoth", stress.NotSimulated, "lost")
	if _, listed := results["TestBoth/count"]; !listed {
		t.Errorf("the subtests are lost: %v", results)
	}
}

func TestAKeptPlanGivesNoWeightToACheckOfSpeed(t *testing.T) {
	long.Only(t)
	for name, condition := range map[string]string{"in every run": "true", "in most runs": "rand.IntN(10) > 0"} {
		t.Run(name, func(t *testing.T) { checkSpeedUnderAKeptPlan(t, condition) })
	}
}

func checkSpeedUnderAKeptPlan(t *testing.T, condition string) {
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func TestCount(t *testing.T) { if Count(true) != 1 { t.Error("lost") } }`})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	editFile(t, "m_test.go", `"testing")`, `"math/rand/v2"; "testing"; "time"); var _ = rand.Int`)
	editFile(t, "m_test.go", `if Count(true) != 1 { t.Error("lost") }`, `Count(true)
	began := time.Now()
	for range 1000000 { one() }
	if `+condition+` && time.Since(began) < 100*time.Microsecond { t.Error("it takes no time") }
	logHeap(t)`)
	wantParts(t, stressOutputOf(t, exitHolds, "--budget=2s"), "NOT SIMULATED", "it takes no time")
}

func TestACheckOfSpeedInSomeRunsOfATestThatMeasuresIsDoubtful(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests, "speed_test.go": `package m
import ("math/rand/v2"; "testing"; "time")
func isInstant() bool { began := time.Now(); for range 100000 { one() }; return time.Since(began) < 10*time.Microsecond }
func TestOften(t *testing.T) { if isInstant() && rand.IntN(10) > 0 { t.Error("no time") }; logHeap(t) }
func TestRarely(t *testing.T) { if isInstant() && rand.IntN(10) == 0 { t.Fatal("no time") }; logHeap(t) }
func TestRate(t *testing.T) { began := time.Now(); one(); if rand.IntN(4) == 1 { t.Log(1 / time.Since(began).Milliseconds()) }; logHeap(t) }
func TestFaulty(t *testing.T) { isInstant(); if Count(true) != 1 { t.Error("lost") }; logHeap(t) }
func TestLoop(t *testing.T) {
	for began := time.Now(); time.Since(began) < 50*time.Millisecond; time.Sleep(20*time.Millisecond) { if Count(true) != 1 { t.Error("lost") } }
	logHeap(t)
}
func TestPick(t *testing.T) { isInstant(); if rand.IntN(4) == 0 { t.Error("bad pick") }; logHeap(t) }`})
	output := stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=6s")
	wantParts(t, output, "NOT SIMULATED: m TestOften: it measures, and computing takes almost no time here",
		"NOT SIMULATED: m TestRarely: it measures, and computing takes almost no time here", "NOT SIMULATED: m TestRate: it measures",
		"FAIL: m TestFaulty", "FAIL: m TestLoop", "FAIL: m TestPick", "3 fail,")
}

func TestAFirstFailureNeedsTheStockRuntimeOnlyIfEveryPassingRunMeasures(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "speed_test.go": `package m
import ("math/rand/v2"; "testing"; "time")
func id() int64 { return time.Now().UnixMilli()<<4 | rand.Int64N(16) }
func check(t *testing.T) { for range 71 { rand.Int() }; if id() == id() { t.Fatal("duplicate") } } // in the first run
func TestSome(t *testing.T) { check(t); if rand.IntN(2) == 0 { logHeap(t) } }
func TestEvery(t *testing.T) { check(t); logHeap(t) }`})
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s"),
		"FAIL: m TestSome (run 1,", "NOT SIMULATED: m TestEvery")
	wantParts(t, stressOutputOf(t, exitViolated, "-run=TestEvery", "--budget=2s"), "FAIL: m TestEvery", "duplicate")
}

func TestARunThatReadsBeforeItFailsHasNotAvoidedTheFailure(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "procs_test.go": `package m
import ("math/rand/v2"; "runtime"; "testing")
func TestProcs(t *testing.T) {
	if rand.IntN(8) == 0 && testing.AllocsPerRun(1, one) == 0 { return }
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	if runtime.GOMAXPROCS(0) != 2 { t.Fatal("not changed") }
}`})
	wantParts(t, stressOutputOf(t, exitHolds, "--budget=2s"), "it fails in every simulated run, but not in go test")
}

func TestAFatalErrorFromFiguresInAnotherRunHidesNoEarlierFailure(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "grow_test.go": `package m
import ("math/rand/v2"; "runtime"; "runtime/debug"; "testing")
func allocated() uint64 { var m runtime.MemStats; runtime.ReadMemStats(&m); return m.TotalAlloc }
func TestPick(t *testing.T) {
	debug.SetMaxStack(1 << 20)
	for range 71 { rand.Int() }
	if rand.Int64N(16) == rand.Int64N(16) { t.Fatal("duplicate") } // in the first run
	if rand.IntN(2) == 0 { before := allocated(); one(); if allocated() == before { deep(-1) } }
}`})
	wantParts(t, stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s"), "FAIL: m TestPick", "duplicate")
	results, _ := stressResults(t, exitViolated, "--no-real-runs")
	wantBugInFirstRun(t, results, "TestPick", "duplicate")
}

func TestAFatalErrorFromFiguresHidesNoFailureThatGoTestHasToo(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "grow_test.go": `package m
import ("math/rand/v2"; "runtime"; "runtime/debug"; "testing")
func allocated() uint64 { var m runtime.MemStats; runtime.ReadMemStats(&m); return m.TotalAlloc }
func TestPick(t *testing.T) {
	debug.SetMaxStack(16 << 20)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	if rand.IntN(10) > 0 || runtime.GOMAXPROCS(0) == 2 { t.Fatal("bad pick") } // always in go test
	if before := allocated(); allocated() == before { deep(-1) }
}`})
	wantParts(t, stressOutputOf(t, exitViolated, "--budget=2s"), "FAIL: m TestPick", "bad pick")
}

func TestRunsThatReadNothingAreSearchedAfterAFatalErrorFromFigures(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"small_test.go": smallStacks, "m_test.go": measuringTests, "grow_test.go": `package m
import ("math/rand/v2"; "testing")
func TestPick(t *testing.T) {
	if rand.IntN(20) == 5 { t.Fatal("bad pick") }
	if rand.IntN(2) == 0 && testing.AllocsPerRun(1, one) == 0 { deep(-1) }
}`})
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=20s"), "FAIL: m TestPick", "bad pick", "stack overflow")
}

func TestTheKeptPlanOfAFrequentRandomFailureStaysOneInATestThatMeasures(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "random_test.go": `package m
import ("math/rand/v2"; "testing")
func TestPick(t *testing.T) { if rand.IntN(8) >= 3 { t.Error("bad pick") }; logHeap(t) }`})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	results, _ := stressResults(t, exitViolated, "--no-real-runs")
	wantBugInFirstRun(t, results, "TestPick", "bad pick")
}

func TestTheKeptPlanOfACrashFailsWhereverTheFiguresGo(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func measure(t *testing.T) {}
func TestPanic(t *testing.T) { measure(t); if Count(true) != 1 { panic("lost") } }
func TestDeadlock(t *testing.T) { measure(t); if Count(true) != 1 { select {} } }`})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	editFile(t, "m_test.go", "*testing.T) {}", "*testing.T) { logHeap(t) }")
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "--budget=2s")
	wantBugInFirstRun(t, results, "TestPanic", "lost")
	wantBugInFirstRun(t, results, "TestDeadlock", "deadlocked")
}

// smallStacks saves the time that a stack needs to grow to a gigabyte.
const smallStacks = `package m
import "runtime/debug"
func init() { debug.SetMaxStack(16 << 20) }`

func TestASplitTestShowsItsOwnDoubtfulFailure(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func TestBoth(t *testing.T) {
	t.Run("memory", func(t *testing.T) { logHeap(t) })
	t.Run("count", func(t *testing.T) { logHeap(t); if Count(true) != 1 { t.Error("lost") } })
}`})
	results, _ := stressResults(t, exitHolds, "--no-real-runs", "--budget=2s")
	wantClass(t, results, "TestBoth", stress.NotSimulated, "lost")
	wantParts(t, stressOutputOf(t, exitHolds, "--no-real-runs", "--budget=2s"), "which may explain")
}

func TestADataRaceThatAFigureMayCauseIsDoubtful(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests + `
func race() { n := 0; var g sync.WaitGroup; g.Go(func() { n++ }); g.Go(func() { n++ }); g.Wait() }
func TestSound(t *testing.T) { if testing.AllocsPerRun(1, one) == 0 { race() } }
func TestLogged(t *testing.T) { t.Log(testing.AllocsPerRun(1, one)); race() }
func TestInAHelper(t *testing.T) { logHeap(t); race() }`})
	results, _ := stressResults(t, exitViolated, "-race", "--budget=10s")
	wantClass(t, results, "TestSound", stress.NotSimulated, "which may explain")
	wantClass(t, results, "TestLogged", stress.Fails, "races with")
	wantClass(t, results, "TestInAHelper", stress.Fails, "races with")
}

func TestAFalseCheckOfAFigureHidesNoLaterDeadlockOrPanic(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": measuringTests + `
func TestHangs(t *testing.T) {
	if testing.AllocsPerRun(1, one) != 1 { t.Error("none") }
	if Count(true) != 1 { select {} }
}
func TestPanics(t *testing.T) {
	if testing.AllocsPerRun(1, one) != 1 { t.Error("none") }
	if Count(true) != 1 { panic("lost") }
}
func TestFollows(t *testing.T) {
	done := make(chan bool)
	defer func() { <-done }()
	if testing.AllocsPerRun(1, one) != 1 { t.Fatal("none") }
	close(done)
}`})
	wantParts(t, stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=4s"),
		"FAIL: m TestHangs", "FAIL: m TestPanics", "NOT SIMULATED: m TestFollows", "2 fail,")
}

func TestKeptPlansOfATestThatMeasuresAreNotTakenForFailuresOfEveryRun(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": measuringTests, "kept_test.go": `package m
import ("math/rand/v2"; "testing")
func TestEither(t *testing.T) {
	defer t.Log("either")
	if rand.IntN(2) == 0 { t.Fatal("heads") }
	t.Fatal("tails")
}
func TestMidnight(t *testing.T) {
	t.Log("midnight")
	Book()
}`, "m.go": `package m
import "time"
func Book() {
	days := map[int]*int{time.Now().Day(): new(int)}
	*days[time.Now().Day()]++
}`})
	stressOutputOf(t, exitViolated, "--keep", "--no-real-runs", "--budget=2s")
	editFile(t, "kept_test.go", `t.Log("either")`, "logHeap(t)")
	editFile(t, "kept_test.go", `t.Log("midnight")`, "testing.AllocsPerRun(1, one)")
	output := stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=2s")
	wantParts(t, output, "FAIL: m TestEither (run 1,", "FAIL: m TestMidnight (run 1,")
}
