//go:build fencepost_integration

package main

// The verdicts of simrun stress --against on small repositories.

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// tree maps paths to their texts. An empty text removes the file.
type tree map[string]string

func (files tree) write(t *testing.T) {
	t.Helper()
	for path, text := range files {
		err := os.RemoveAll(path)
		if err == nil && text != "" {
			err = os.MkdirAll(filepath.Dir(path), 0o700)
		}
		if err == nil && text != "" {
			err = os.WriteFile(path, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// inRepositoryOf changes into a repository whose one commit has a module m with the files.
func inRepositoryOf(t *testing.T, files tree) {
	if runtime.GOOS != "linux" {
		t.Skip("files are simulated on Linux only")
	}
	t.Chdir(fixtureFolder(t, t.Name()))
	tree{"go.mod": "module m\n\ngo 1.26\n"}.write(t)
	files.write(t)
	git(t, "init -q")
	commit(t)
}

const tableTests = `package m

import ("path/filepath"; "testing")

func TestRows(t *testing.T) {
	for _, name := range []string{"1", "2"} {
		t.Run(name, func(t *testing.T) {
			if isBad(name) {
				t.Error("it is bad")
			}
		})
	}
}

func TestMessages(t *testing.T) {
	for _, name := range []string{"one", "two"} {
		if isBad(name) {
			t.Error(name, "is bad")
		}
	}
}

func TestStillOld(t *testing.T) {
	name, _ := filepath.Abs("input")
	t.Run(name, func(t *testing.T) { t.Error("as ever") })
}
`

func TestAnOldFailureExcusesNoOtherSubtestOrMessageOfItsLine(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m_test.go": tableTests, "m.go": `package m; func isBad(name string) bool { return name == "1" || name == "one" }`})
	tree{"m.go": "package m; func isBad(string) bool { return true }", "m_test.go": "", "moved_test.go": "\n" + tableTests}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "new: m TestRows: TestRows/2: ", "unchanged: m TestRows: TestRows/1: ",
		"new: m TestMessages: moved_test.go:19: two is bad", "unchanged: m TestMessages: moved_test.go:19: one is bad",
		"unchanged: m TestStillOld", "not checked: m TestStillOld: an old failure in every run may hide a new one")
}

func TestARevisionThatFailsBeforeTheLineIsNoEvidence(t *testing.T) {
	long.Only(t)
	const test = "package m\n\nimport \"testing\"\n\nfunc TestLate(t *testing.T) {\n\tif !ready {\n\t\tt.Fatal(\"not ready\")\n\t}\n\tt.Error(\"late\")\n}\n"
	inRepositoryOf(t, tree{"m_test.go": test, "m.go": "package m; const ready = false"})
	tree{"m.go": "package m; const ready = true", "fencepost.yaml": "stress:\n  - {packages: [.], against: HEAD, budget: 1ms, no-race: true}\n"}.write(t)
	out := stressOutputOf(t, exitUsage, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "not compared: m TestLate", "a failure at m_test.go:7 may end the test before that line")
	wantNone(t, out, "new: ")
	if exit, out, stderr := simrun("gate"); exit != exitUsage || !strings.Contains(stderr, "whether the failure of m TestLate is new") {
		t.Error(exit, out, stderr)
	}
}

func TestAFailureIsNotOldIfTheCopyLacksItsInput(t *testing.T) {
	long.Only(t)
	const test = `package m; import ("os"; "testing"); func TestInput(t *testing.T) { if text, _ := os.ReadFile("testdata/made"); string(text) != "right" { t.Error("wrong") } }`
	inRepositoryOf(t, tree{"m_test.go": test, ".gitignore": "made"})
	tree{"testdata/made": "broken"}.write(t)
	wantParts(t, stressOutputOf(t, exitUsage, "--against=HEAD", "--budget=1ms"), "not compared: m TestInput", "lacks testdata/made")
}

func TestATestWithoutASimulatedVerdictIsJudgedOrListed(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("fmt"; "os"; "os/exec"; "testing")

func TestLoop(t *testing.T) { for i := 0; i < 3; i += step { } }

func TestValue(t *testing.T) { if step != 1 { t.Error("no step") } }

func TestChild(t *testing.T) {
	if exec.Command("true").Run() == nil {
		os.WriteFile("has-run", nil, 0o600)
	}
	t.Error("always")
}

func Example() {
	fmt.Println(step)
	// Output: 1
}
`
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": "package m; var step = 1"})
	tree{"m.go": "package m; var step = 0"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms", "--timeout=3s", "--skip=TestValue", "--report=out")
	wantParts(t, out, "new: m TestLoop: it does not end within 3s in go test", "not checked: m TestChild: not simulated", "not checked: m Example: ")
	wantParts(t, readFile(t, "out/junit.xml"), "it does not end within 3s")
	if _, err := os.Stat("has-run"); err != nil {
		t.Error("TestChild has not run for real")
	}

	out = stressOutputOf(t, exitUsage, "--against=HEAD", "--budget=1ms", "--no-real-runs", "--skip=TestLoop")
	wantParts(t, out, "not compared: m TestValue", "--no-real-runs is set")
}

func TestAChangeThatDoesNotCompileFailsTheGateWithoutAnyTest(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": "package m"})
	tree{"m.go": "package m; var _ = typo"}.write(t)
	wantParts(t, stressOutputOf(t, exitUsage, "--against=HEAD"), "--- FAIL: m [build]", "undefined: typo")
}

func TestAFixCanBringItsOwnTest(t *testing.T) {
	inFlakyExample(t)
	test := readFile(t, "pool_test.go")
	tree{"pool_test.go": ""}.write(t)
	commit(t)
	tree{"pool_test.go": test}.write(t)
	flags := []string{"--failure", "jobs have finished", "--against=HEAD", "--no-real-runs", "--budget=2s"}
	wantParts(t, stressOutputOf(t, exitViolated, flags...), "unchanged: ")
	editFile(t, "pool.go", faultyOrder, rightOrder)
	wantParts(t, stressOutputOf(t, exitHolds, flags...), "gone: ", "its code ran with the tests of the working tree")
}

func TestAnOldRaceExcusesNoRemovedLock(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	const code = `package m

import "sync"

var (
	mutex      sync.Mutex
	old, count int
)

func Add() {
	old++
	mutex.Lock()
	count++
	mutex.Unlock()
}
`
	const test = `package m; import ("sync"; "testing"); func TestAdd(t *testing.T) { var g sync.WaitGroup; g.Go(Add); g.Go(Add); g.Wait() }`
	inRepositoryOf(t, tree{"m.go": code, "m_test.go": test})
	editFile(t, "m.go", "\tmutex.Lock()\n\tcount++\n\tmutex.Unlock()\n", "\tcount++\n")
	out := stressOutputOf(t, exitViolated, "--no-race=false", "--against=HEAD", "--no-real-runs", "--budget=3s")
	wantInOrder(t, out, "new: m TestAdd", "m.go:12", "unchanged: m TestAdd", "m.go:11")
}

func TestAFailureIsKnownByTheTestsCallAndNotByItsHelperOrItsRowsNumber(t *testing.T) {
	long.Only(t)
	const before = `package m

import "testing"

func check(t *testing.T, holds bool) {
	if !holds {
		t.Error("it does not hold")
	}
}

func TestCalls(t *testing.T) {
	check(t, false)
	check(t, isIntact)
}

func TestExtracted(t *testing.T) {
	t.Errorf("got %d", 1)
}

func TestRows(t *testing.T) {
	for _, holds := range []bool{false, true} {
		t.Run("", func(t *testing.T) { check(t, holds) })
	}
}

func TestWords(t *testing.T) {
	t.Run("a jbo", func(t *testing.T) { t.Error("not finsihed") })
}

var left int

func TestLeaves(t *testing.T) {
	if !isIntact {
		left++
	}
}

func TestFinds(t *testing.T) { check(t, left == 0) }
`
	inRepositoryOf(t, tree{"m_test.go": before, "m.go": "package m; var isIntact = true"})
	after := strings.NewReplacer(`t.Errorf("got %d", 1)`, "report(t, 1)", "{false, true}", "{true, false}",
		"jbo", "job", "finsihed", "finished").Replace(before)
	after += "\nfunc report(tb testing.TB, n int) {\n\ttb.Errorf(\"got %d\", n)\n}\n"
	tree{"m_test.go": after, "m.go": "package m; var isIntact = false"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "new: m TestCalls", "unchanged: m TestCalls", "unchanged: m TestExtracted", "similar: m TestRows", "similar: m TestWords",
		"new: m [in order]: TestFinds: ")
	wantNone(t, out, "new: m TestExtracted", "new: m TestRows")
}

func TestTheGateFindsARaceUnderAReadLockWhateverItsBudgetIs(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	const code = `package m

import "sync"

var (
	mutex        sync.RWMutex
	reads, value int
)

func Set() { mutex.Lock(); value++; mutex.Unlock() }

func Get() { mutex.Lock(); reads++; mutex.Unlock() }
`
	const test = `package m

import ("sync"; "testing")

func TestMany(t *testing.T) {
	var g sync.WaitGroup
	for range 20 {
		g.Go(func() { for range 50 { Set(); Get(); Set() } })
	}
	g.Wait()
}
`
	inRepositoryOf(t, tree{"m.go": code, "m_test.go": test})
	editFile(t, "m.go", "mutex.Lock(); reads++; mutex.Unlock()", "mutex.RLock(); reads++; mutex.RUnlock()")
	wantParts(t, stressOutputOf(t, exitViolated, "--no-race=false", "--against=HEAD", "--no-real-runs", "--budget=1ms"), "new: m TestMany")
}

func TestTheGateFailsWhatOnlyTheRaceBuildFailsAfterAChangeOfNoFunction(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	const tests = `package m

import ("sync"; "testing")

func TestWorkers(t *testing.T) {
	var g sync.WaitGroup
	n := 0
	for range workers { g.Go(func() { n++ }) }
	g.Wait()
}

func TestSequential(t *testing.T) { if hasDetector && workers > 1 { t.Error("too many") } }
`
	const tagged = "//go:build %s\n\npackage m; import \"testing\"; const hasDetector = %v; func Test%s(*testing.T) {}"
	inRepositoryOf(t, tree{"m.go": "package m; const workers = 1", "m_test.go": tests,
		"a_test.go": fmt.Sprintf(tagged, "!race", false, "Without"), "b_test.go": fmt.Sprintf(tagged, "race", true, "With")})
	tree{"m.go": "package m; const workers = 2"}.write(t)
	out := stressOutputOf(t, exitViolated, "--no-race=false", "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "new: m TestWorkers", "new: m [in order]: TestSequential", "not checked: m TestWith: only a build with the race")
	wantNone(t, out, "a later part of the search stopped")
}

// flakyCode has a function that sometimes returns 0, if its argument says so.
const flakyCode = `package m

import ("sync"; "sync/atomic")

func Count(isFlaky bool) int32 {
	var g sync.WaitGroup
	var n atomic.Int32
	g.Add(1)
	go func() {
		if !isFlaky {
			n.Add(1)
		}
		g.Done()
		n.Store(1)
	}()
	g.Wait()
	return n.Load()
}

func Must(isFlaky bool) {
	if Count(isFlaky) != 1 {
		panic("not cuonted")
	}
}

func Wait(isFlaky bool) {
	if Count(isFlaky) != 1 {
		<-make(chan int)
	}
}
`

func TestAnOldFailureOfAnyKindMovesWithItsRow(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func TestPanics(t *testing.T) {
	for _, isFlaky := range []bool{true, false} {
		t.Run("", func(t *testing.T) { Must(isFlaky) })
	}
}

func TestHangs(t *testing.T) {
	for _, isFlaky := range []bool{true, false} {
		t.Run("", func(t *testing.T) { Wait(isFlaky) })
	}
}

func TestRenamed(t *testing.T) {
	t.Run("a jbo", func(t *testing.T) { Must(true) })
}

func TestSaysMore(t *testing.T) {
	if n := Count(true); n != 1 {
		t.Error("too few")
	}
}
`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	edit := strings.NewReplacer("{true, false}", "{false, true}", "jbo", "job", "cuonted", "counted", `"too few"`, `"too few jobs:", n`)
	tree{"m.go": edit.Replace(flakyCode), "m_test.go": edit.Replace(tests)}.write(t)
	out := stressOutputOf(t, exitHolds, "--against=HEAD", "--budget=2s", "--no-real-runs")
	wantParts(t, out, "similar: m TestPanics: TestPanics/#01", "similar: m TestHangs: TestHangs/#01",
		"similar: m TestRenamed: TestRenamed/a_job", "similar: m TestSaysMore")
}

func TestARewordedFailureExcusesOnlyItself(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func TestBothOld(t *testing.T) {
	for _, name := range []string{"one", "two", "three"} {
		t.Errorf("%s is worng", name)
	}
}

func TestSecondIsNew(t *testing.T) {
	for _, name := range []string{"old", "broken"} {
		if isBad(name) {
			t.Errorf("%s is worng", name)
		}
	}
}

func TestFirstIsNew(t *testing.T) {
	for _, name := range []string{"broken", "old"} {
		if isBad(name) {
			t.Errorf("%s is worng", name)
		}
	}
}

func TestOneForAnother(t *testing.T) {
	for _, name := range []string{"fixed", "broken"} {
		if isBad(name) {
			t.Errorf("%s is worng", name)
		}
	}
}

func TestNumbered(t *testing.T) {
	for _, name := range []string{"broken", "old"} {
		t.Run("", func(t *testing.T) {
			if isBad(name) {
				t.Error("it is worng")
			}
		})
	}
}
`
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": `package m; func isBad(name string) bool { return name != "broken" }`})
	reworded := strings.NewReplacer("BothOld(t *testing.T) {", "BothOld(t *testing.T) { t.Log()", "%s is worng", "wrong: %q", "worng", "wrong").Replace(tests)
	tree{"m_test.go": reworded, "m.go": `package m; func isBad(name string) bool { return name != "fixed" }`}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, `similar: m TestBothOld: m_test.go:7: wrong: "three"`,
		`similar: m TestSecondIsNew: m_test.go:14: wrong: "old"`, `new: m TestSecondIsNew: m_test.go:14: wrong: "broken"`,
		`similar: m TestFirstIsNew: m_test.go:22: wrong: "old"`, `new: m TestFirstIsNew: m_test.go:22: wrong: "broken"`,
		"similar: m TestNumbered: TestNumbered/#01", "new: m TestNumbered: TestNumbered/#00", "new: m TestOneForAnother")
	wantNone(t, out, "new: m TestBothOld", "not compared: m TestBothOld")
}

func TestAnEditedTestsFailureIsSimilarUnlessTheCodeHasCausedIt(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("os"; "testing")

func TestBoth(t *testing.T) { if n := 0; n != 1 { t.Errorf("got %d jobs", n) } }

func TestConstant(t *testing.T) { t.Error(text) }

func TestRenamed(t *testing.T) { t.Run(rows()[0], func(t *testing.T) { t.Error("lost") }) }

func TestFiles(t *testing.T) {
	files, _ := os.ReadDir("testdata")
	for _, file := range files {
		t.Run(file.Name(), func(t *testing.T) { t.Error("lost") })
	}
}

func TestSplit(t *testing.T) {
	t.Error("both are lost")
}

func TestAdded(t *testing.T) {
	t.Error("as ever", 1)
}

func TestReplaced(t *testing.T) {
	for row := range 2 {
		t.Run("", func(t *testing.T) { if row == bad { t.Error("lost") } })
	}
}
`
	const shared = `package m; const text = "a job is lost"; var names = []string{"first"}; func rows() []string { return names }`
	inRepositoryOf(t, tree{"m_test.go": tests, "shared_test.go": shared, "testdata/old": "x", "m.go": "package m; var bad = 0"})
	edit := strings.NewReplacer("n != 1", "n < 1", `"got %d jobs", n`, `"missing: %v", n == 0`, "a job is lost", "work has vanished",
		"first", "basic", `t.Error("both are lost")`, "t.Error(`no head`)\nt.Error(`no tail`)",
		`"as ever", 1)`, "`as ever`, 1)\nt.Error(`added`)", "range 2", "range 3")
	tree{"m_test.go": edit.Replace(tests), "shared_test.go": edit.Replace(shared), "m.go": "package m; var bad = 1"}.write(t)
	tree{"testdata/old": "", "testdata/renamed": "x"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms", "-run=Test", "--report=out")
	wantParts(t, out, "similar: m TestBoth", "similar: m TestConstant", "similar: m TestRenamed", "similar: m TestFiles",
		"similar: m TestSplit: m_test.go:19: no head", "similar: m TestSplit: m_test.go:20: no tail",
		"unchanged: m TestAdded: m_test.go:24: as ever", "new: m TestAdded: m_test.go:25: added", "new: m TestReplaced")
	wantNone(t, out, "gone: m TestConstant")
	wantInOrder(t, readFile(t, "out/results.json"), "similar: m TestConstant", "work has vanished", "a job is lost", "cannot tell")
}

func TestATestThatNeedsTheNewCodeIsSimilarOnlyInWhatWasEdited(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func TestReworded(t *testing.T) { t.Error("before", value) }

func TestMoved(t *testing.T) {
	for _, row := range []int{0, 1} {
		t.Run("", func(t *testing.T) { if row == 0 { t.Error("lost") } })
	}
}

func TestOtherMessage(t *testing.T) {
	_ = value
	t.Error(problem)
}

func TestUntouched(t *testing.T) {
	for row := range 2 {
		t.Run("", func(t *testing.T) { if row == bad { t.Error("lost") } })
	}
}
`
	const code = `package m; var value, bad, problem = 0, 0, "too slow"`
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": code})
	edit := strings.NewReplacer("value", "renamed", "before", "after", "{0, 1}", "{1, 0}", "0, 0", "0, 1", "too slow", "corrupt")
	tree{"m_test.go": edit.Replace(tests), "m.go": edit.Replace(code)}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "similar: m TestReworded", "similar: m TestMoved", "new: m TestOtherMessage", "new: m TestUntouched")
}

func TestAFlakyAssertionMayBeSplitButExcusesNoAddedOne(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func TestSplit(t *testing.T) {
	head, tail := Count(true), Count(true)
	if head != 1 || tail != 1 { t.Error("too few") }
}

func TestAdded(t *testing.T) {
	if n := Count(true); n != 1 { t.Error("no job") }
}
`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests})
	edit := strings.NewReplacer(` || tail != 1 { t.Error("too few") }`, ` { t.Error("too few") }`+"\n"+`if tail != 1 { t.Error("no tail") }`,
		`n := Count(true); n != 1 { t.Error("no job") }`, `Count(true) != 1 { t.Error("no job") }`+"\n"+`if Balance() != 1 { t.Error("no money") }`)
	tree{"m_test.go": edit.Replace(tests), "added.go": "package m; func Balance() int32 { return Count(true) }"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=2s", "--no-real-runs")
	wantParts(t, out, "unchanged: m TestSplit: m_test.go:7: too few", "similar: m TestSplit: m_test.go:8: no tail",
		"unchanged: m TestAdded: m_test.go:12: no job", "new: m TestAdded: m_test.go:13: no money")
}

func TestAnEditMayTellTheCasesOfAFlakyTestApart(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func TestNamed(t *testing.T) {
	for _, name := range []string{"one", "the other"} {
		if Count(name != "") != 1 { t.Error("too few") }
	}
}

func TestWrapped(t *testing.T) {
	for _, name := range []string{"one", "two"} {
		func(t *testing.T) { if Count(name != "") != 1 { t.Error("not enough") } }(t)
	}
}

func TestOption(t *testing.T) {
	t.Run("fast", func(t *testing.T) { if Count(isFast("fast")) != 1 { t.Error(t.Name(), "loses a job") } })
}

func TestReordered(t *testing.T) {
	for _, isFlaky := range modes {
		t.Run("", func(t *testing.T) { if Count(isFlaky) != 1 { t.Error("lost") } })
	}
}

func TestNamedAndBroken(t *testing.T) {
	for _, name := range []string{"old", "broken"} {
		if Count(isBad(name)) != 1 { t.Error("too few") }
	}
}

func TestSaysMore(t *testing.T) {
	if Count(true) != 1 { t.Error("no job") }
}

func TestMatrix(t *testing.T) {
	t.Run("get", func(t *testing.T) { for _, store := range []string{"disk", "memory"} {
		if Count(store != "") != 1 { t.Error("no value") }
	}})
}
`
	const code = `package m; var modes = []bool{true, false}
func isFast(option string) bool { return option == "fast" }
func isBad(name string) bool { return name == "old" }`
	inRepositoryOf(t, tree{"m.go": flakyCode, "code.go": code, "m_test.go": tests})
	edit := strings.NewReplacer(`"too few"`, `name, "too few"`, "\t\tfunc(t", "\t\tt.Run(name, func(t", "}(t)", "})", `"fast"`, `"quick"`,
		"true, false", "false, true", `name == "old"`, `name != ""`, `"no job"`, `"no job", state()`,
		`t.Run("get", func(t *testing.T) { for _, store := range []string{"disk", "memory"} {`,
		`for _, store := range []string{"disk", "memory"} { t.Run(store+"/get", func(t *testing.T) {`, "\t}})", "\t})}")
	// This test keeps the control from compiling, unless it is pruned.
	const added = "package m\n\nimport (\"os\"; \"testing\"; \"m/extra\")\n\nvar n = extra.N\n\nfunc TestNew(t *testing.T) { t.Log(n, os.Args) }\n" +
		"\nfunc state() int { return n }\n"
	tree{"code.go": edit.Replace(code), "m_test.go": edit.Replace(tests), "new_test.go": added, "extra/n.go": "package extra; const N = 1"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=3s", "--no-real-runs")
	wantParts(t, out, "similar: m TestNamed: m_test.go:7: one too few", "similar: m TestNamed: m_test.go:7: the other too few",
		"similar: m TestWrapped: TestWrapped/one", "similar: m TestWrapped: TestWrapped/two", "similar: m TestOption", "similar: m TestReordered",
		"similar: m TestNamedAndBroken: m_test.go:29: old too few", "new: m TestNamedAndBroken: m_test.go:29: broken too few",
		"similar: m TestSaysMore", "similar: m TestMatrix: TestMatrix/disk/get", "similar: m TestMatrix: TestMatrix/memory/get")
}

func TestAnOldFailureHidesNoShorterMessageAndNoOtherNumberedCase(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("math/rand/v2"; "testing")

func TestShorter(t *testing.T) {
	for i, problem := range []string{"closed by peer", "closed"} {
		if Count(i <= bad) != 1 { t.Error("the connection is", problem) }
	}
}

func TestNumbered(t *testing.T) {
	for i := range 2 {
		if Count(i <= bad) != 1 { t.Errorf("case %d has failed", i) }
	}
}

func TestSecondLine(t *testing.T) {
	for i, name := range []string{"first", "second"} {
		if Count(i <= bad) != 1 { t.Errorf("too few\ninput: %s", name) }
	}
}

func TestVaries(t *testing.T) {
	for _, row := range []string{"head", "tail"} {
		t.Run(row, func(t *testing.T) {
			if rand.N(2) == 0 { t.Errorf("got %c%c", 'g'+rand.N(20), 'G'+rand.N(10)+10*bad) }
		})
	}
}

func TestCounts(t *testing.T) {
	if n := rand.N(3); n > 0 { t.Error(n, "jobs are lost") }
}

func TestFrequent(t *testing.T) {
	if Count(true) != int32(1-bad) { t.Error("the count is wrong") }
}
`
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": tests, "bad.go": "package m; const bad = 0"})
	tree{"bad.go": "package m; const bad = 1"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=2s", "--no-real-runs")
	wantParts(t, out, "new: m TestShorter: m_test.go:7: the connection is closed\n", "unchanged: m TestShorter",
		"not checked: m TestNumbered: numbers and later lines are not compared", "case 1 has failed",
		"not checked: m TestSecondLine: numbers and later lines", "input: second", "not checked: m TestFrequent: an old failure now needs no switch")
	wantParts(t, out, "unchanged: m TestVaries: TestVaries/head", "unchanged: m TestVaries: TestVaries/tail", "unchanged: m TestCounts")
	wantNone(t, out, "new: m TestVaries", "gone: m TestVaries", "one of these may be new: \"1 jobs", "one of these may be new: \"2 jobs")
}

func TestOnlyTheRowThatNowAlwaysFailsIsNew(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("math/rand/v2"; "testing")

func run(t *testing.T, isBroken bool) {
	isHead := rand.N(2) == 0
	for _, name := range []string{"head", "tail"} {
		t.Run(name, func(t *testing.T) { if isHead == (name == "head") || (isBroken && name == "tail") { t.Error("lost") } })
	}
}

func TestEither(t *testing.T) { run(t, false) }

func TestBroken(t *testing.T) { run(t, isBroken) }
`
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": "package m; const isBroken = false"})
	tree{"m.go": "package m; const isBroken = true"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=2s")
	wantParts(t, out, "unchanged: m TestEither: TestEither/head", "unchanged: m TestEither: TestEither/tail",
		"unchanged: m TestBroken: TestBroken/head", "new: m TestBroken: TestBroken/tail")
}

func TestTheCodeMayRenameOrRenumberAFailingRow(t *testing.T) {
	long.Only(t)
	const tests = `package m

import "testing"

func run(t *testing.T, rows []row) {
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) { if r.isBad { t.Error("lost") } })
	}
}

func TestRenamed(t *testing.T)    { run(t, renamed) }
func TestRenumbered(t *testing.T) { run(t, renumbered) }
func TestAdded(t *testing.T)      { run(t, added) }
func TestRemoved(t *testing.T)    { run(t, removed) }
func TestBoth(t *testing.T)       { run(t, both) }
`
	const start = "package m; type row struct { name string; isBad bool }\n"
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": start + `var (
	renamed    = []row{{"gz", true}, {"zip", false}}
	renumbered = []row{{"", true}, {"", false}}
	added      = []row{{"gz", true}}
	removed    = []row{{"gz", true}, {"zip", false}}
	both       = []row{{"gz", true}, {"zip", false}}
)`})
	tree{"m.go": start + `var (
	renamed    = []row{{"gzip", true}, {"zip", false}}
	renumbered = []row{{"", false}, {"", true}, {"", false}}
	added      = []row{{"gz", false}, {"zip", true}}
	removed    = []row{{"zip", true}}
	both       = []row{{"gzip", true}, {"zip", true}}
)`}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "similar: m TestRenamed", "similar: m TestRenumbered", "new: m TestAdded", "new: m TestRemoved",
		"similar: m TestBoth: TestBoth/gzip", "new: m TestBoth: TestBoth/zip")
}

func TestAFailureIsNotGoneIfARealRunOfTheFixDoesNotEnd(t *testing.T) {
	long.Only(t)
	const test = `package m

import ("os/exec"; "testing"; "time")

var runs int

func TestChild(t *testing.T) {
	if runs++; runs == 4 {
		time.Sleep(time.Hour)
	}
	t.Error("the child says", exec.Command("false").Run())
}
`
	inRepositoryOf(t, tree{"m_test.go": test})
	editFile(t, "m_test.go", "t.Error", "t.Log")
	out := stressOutputOf(t, exitUsage, "--failure", "the child says exit status", "-run", "TestChild", "--against=HEAD", "--budget=4s")
	wantParts(t, out, "not compared: ", "a real run of the working tree does not end")
}
