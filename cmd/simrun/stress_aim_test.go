//go:build fencepost_integration

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// inFlakyExample changes into a git repository whose one commit is examples/flaky.
func inFlakyExample(t *testing.T) {
	inModule(t, "../../examples/flaky")
	git(t, "init -q")
	commit(t)
}

func git(t *testing.T, line string) string {
	t.Helper()
	out, err := exec.Command("git", strings.Fields(line)...).CombinedOutput()
	if err != nil {
		t.Fatal(err, string(out))
	}
	return string(out)
}

func commit(t *testing.T) {
	git(t, "add .")
	git(t, "-c user.name=test -c user.email=test@example.com commit -qm change")
}

func editFile(t *testing.T, path, old, replacement string) {
	t.Helper()
	text := readFile(t, path)
	if !strings.Contains(text, old) {
		t.Fatalf("%s lacks %q", path, old)
	}
	if err := os.WriteFile(path, []byte(strings.Replace(text, old, replacement, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
}

const (
	faultyOrder = "p.running.Done()\n\t\tp.finished.Add(1)"
	rightOrder  = "p.finished.Add(1)\n\t\tp.running.Done()"
)

// stressOutputOf runs simrun stress without the race detector, whose build takes minutes.
func stressOutputOf(t *testing.T, wantExit int, flags ...string) string {
	t.Helper()
	exit, out, stderr := simrun(append([]string{"stress", "--no-race"}, flags...)...)
	if exit != wantExit {
		t.Fatalf("%q: exit %d\n%s%s", flags, exit, out, stderr)
	}
	return out + stderr
}

func TestAFailureOfALogIsFoundAfterItsLinesHaveMoved(t *testing.T) {
	inFlakyExample(t)
	editFile(t, "pool_test.go", "func Test", "\n\n\nfunc Test")
	out := stressOutputOf(t, exitViolated, "--from", "ci.log", "--no-real-runs", "--budget=10m")
	wantInOrder(t, out, "reproduced in run ", "pool_test.go:14: 2 of 3 jobs", "the line is another", "switch    at pool.go:23")

	out = stressOutputOf(t, exitHolds, "--failure", "no test prints this", "--no-real-runs", "--budget=1s")
	wantInOrder(t, out, "not reproduced in ", "other failures were met at 1 line")
	wantParts(t, stressOutputOf(t, exitUsage, "--from", "go.mod"), "the log has no failure of a Go test")
	editFile(t, "ci.log", "TestWaitCountsEveryJob", "TestGone")
	wantParts(t, stressOutputOf(t, exitUsage, "--from", "ci.log"), `"TestGone" is not in this module`)
}

func TestAnAimedSearchFailsForAMarginAndTellsItsStory(t *testing.T) {
	inModule(t, "testdata/causes")
	out := stressOutputOf(t, exitViolated, "--failure", "report is not written", "-run", "TwoMargins", "--budget=10m", "./hiding")
	wantInOrder(t, out, "reproduced in run ", "--- TIMING: ", "margin 3", "written.Store(true)", "time.Sleep(30 * time.Millisecond)",
		"confirmed with the stock Go runtime")
}

func TestWhatTheSimulationMissesIsTriedWithTheStockGoTest(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool_test.go", `import "testing"`, `import ("os/exec"; "testing")
		func TestChild(t *testing.T) { t.Error("the child says", exec.Command("false").Run()) }`)
	out := stressOutputOf(t, exitViolated, "--failure", "the child says exit status", "-run", "TestChild", "--budget=10m")
	wantInOrder(t, out, "reproduced by the stock go test in 1 run", "reproduce go test example.com/flaky", "not simulated: TestChild")

	commit(t)
	editFile(t, "pool_test.go", `t.Error("the child says"`, `t.Log("the child says"`)
	out = stressOutputOf(t, exitHolds, "--failure", "the child says exit status", "-run", "TestChild", "--against=HEAD", "--budget=2s")
	wantInOrder(t, out, "gone: ", "at HEAD: fails within 1 run of the stock go test", "in the working tree: not in ")

	flags := []string{"--failure", "the child says exit status", "-run", "TestChild", "--against=HEAD", "--budget=1s"}
	editFile(t, "pool_test.go", `t.Log("the child says"`, `t.Error("reworded"`)
	wantParts(t, stressOutputOf(t, exitUsage, flags...), "real runs of the working tree fail in another way")
	editFile(t, "pool_test.go", `t.Error("reworded"`, `t.Skip(); t.Error("reworded"`)
	wantParts(t, stressOutputOf(t, exitUsage, flags...), "the working tree skips TestChild")
	editFile(t, "pool_test.go", `t.Skip(); t.Error("reworded"`, `t.Run("row", func(t *testing.T) { t.Skip() }); t.Log("reworded"`)
	wantParts(t, stressOutputOf(t, exitUsage, flags...), "real runs of the working tree skip a test")
}

func TestALongerSleepIsNoFix(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool.go", "\tp.running.Wait()\n", "\tp.running.Wait()\n\ttime.Sleep(time.Minute)\n")
	editFile(t, "pool.go", `"sync/atomic"`, `"sync/atomic"; "time"`)
	out := stressOutputOf(t, exitViolated, "--from", "ci.log", "--against", "HEAD", "--no-real-runs", "--budget=10m")
	wantParts(t, out, "margin widened from none to 1m")
	if status := git(t, "status --short"); status != " M pool.go\n" {
		t.Errorf("git status is %q", status)
	}
}

func TestAFixIsNotProvenByARevisionThatLacksTheFailure(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool.go", faultyOrder, rightOrder)
	commit(t)
	out := stressOutputOf(t, exitUsage, "--from", "ci.log", "--against", "HEAD", "--budget=1s")
	wantParts(t, out, "the revision does not show the failure either")
}

func TestOnlyANewFailureFailsTheGateOfAPullRequest(t *testing.T) {
	inFlakyExample(t)
	flags := []string{"--against", "HEAD", "--no-real-runs", "--budget=4s"}
	editFile(t, "ci.log", "FAIL", "a file that no test reads")
	wantParts(t, stressOutputOf(t, exitHolds, flags...), "touches no tested package")

	editFile(t, "pool_test.go", "func Test", "\n\n\nfunc Test")
	wantParts(t, stressOutputOf(t, exitHolds, flags...), "unchanged: example.com/flaky TestWaitCountsEveryJob")

	editFile(t, "pool.go", faultyOrder, rightOrder)
	commit(t)
	editFile(t, "pool.go", rightOrder, faultyOrder)
	for _, shard := range []string{"0", "1"} {
		exit, out, stderr := simrun(append([]string{"stress", "--no-race", "--shard", shard + "/2"}, flags...)...)
		if exit != exitHolds || os.WriteFile(shard+".json", []byte(out), 0o600) != nil {
			t.Fatal(exit, stderr)
		}
	}
	exit, out, stderr := simrun("merge", "--report=out", "0.json", "1.json")
	if exit != exitViolated {
		t.Fatal(exit, out, stderr)
	}
	wantInOrder(t, out, "new: example.com/flaky TestWaitCountsEveryJob", "at HEAD: not in ", "switch    at pool.go:23")
	wantParts(t, out, "miss a test that disturbs one in another shard")
	wantParts(t, readFile(t, "out/junit.xml"), "2 of 3 jobs have finished")

	editFile(t, "1.json", `"HEAD=`, `"HEAD=another`)
	if exit, _, stderr := simrun("merge", "0.json", "1.json"); exit != exitUsage || !strings.Contains(stderr, "another search") {
		t.Error(exit, stderr)
	}
}

// inMeterModule changes into a repository whose working tree has lost the lock of a getter. Only
// the last of many tests calls that.
func inMeterModule(t *testing.T) {
	inModule(t, "../../examples/flaky")
	const code = `package meter

import "sync"

type Meter struct {
	mutex sync.Mutex
	count int
}

func (m *Meter) Add() {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.count++
}

func (m *Meter) Count() int {
` + meterLock + `	return m.count
}
`
	tests := "package meter\n\nimport (\n\t\"sync\"\n\t\"testing\"\n)\n"
	const test = "\nfunc Test%s(t *testing.T) {\n\tvar m Meter\n\tvar g sync.WaitGroup\n\tg.Go(m.Add)\n\t%s\n\tg.Wait()\n}\n"
	for i := range 40 {
		tests += fmt.Sprintf(test, fmt.Sprint("Add", i), "m.Add()")
	}
	tests += fmt.Sprintf(test, "Count", "t.Log(m.Count())")
	err := errors.Join(
		os.Mkdir("meter", 0o700),
		os.WriteFile("meter/meter.go", []byte(code), 0o600),
		os.WriteFile("meter/meter_test.go", []byte(tests), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	git(t, "init -q")
	commit(t)
	editFile(t, "meter/meter.go", meterLock+"\treturn", "\treturn")
}

const meterLock = "\tm.mutex.Lock()\n\tdefer m.mutex.Unlock()\n"

func TestTheGateKnowsWhichTestsRunAFunctionThatDoesNotSynchronize(t *testing.T) {
	long.Only(t)
	inMeterModule(t)
	folder, err := os.Getwd()
	link := filepath.Join(t.TempDir(), "link") // git and the go command spell its paths differently
	if err := errors.Join(err, os.Symlink(folder, link)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(link)
	out := stressOutputOf(t, exitHolds, "--against", "HEAD", "--no-real-runs", "--budget=1s", "./...")
	wantParts(t, out, "the changed functions are run by 1 of 41 tests")
}

func TestTheGateFindsARemovedLockWhateverItsBudgetIs(t *testing.T) {
	long.Only(t)
	needsRaceDetector(t)
	inMeterModule(t)
	out := stressOutputOf(t, exitViolated, "--no-race=false", "--against", "HEAD", "--no-real-runs", "--budget=10ms", "./...")
	wantParts(t, out, "new: example.com/flaky/meter TestCount", "races with")
}

func TestAReplayFollowsMovedLinesAndNeverClaimsAFix(t *testing.T) {
	inFlakyExample(t)
	out := stressOutputOf(t, exitViolated, "--no-real-runs", "-failfast")
	_, line, _ := strings.Cut(reproduceLine.FindString(out), " stress ")
	editFile(t, "pool.go", "// Pool runs", "\n\n// Pool runs")
	wantParts(t, stressOutputOf(t, exitViolated, shellWords(line)...), "switch    at pool.go:25")
	editFile(t, "pool.go", faultyOrder, rightOrder)
	wantParts(t, stressOutputOf(t, exitHolds, shellWords(line)...), "a replay that passes does not show a fix")
}

func TestAFailureIsNotGoneIfItIsOnlyRewordedHiddenMovedOrSkipped(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	flags := []string{"--failure", "jobs have finished", "--against", "HEAD", "--no-real-runs", "--budget=2s"}
	editFile(t, "pool_test.go", "%d of 3 jobs have finished", "only %d are done")
	wantParts(t, stressOutputOf(t, exitViolated, flags...), "unchanged: ")

	git(t, "checkout -q .")
	editFile(t, "pool.go", "p.running.Add(1)", "p.running.Add(2)")
	wantParts(t, stressOutputOf(t, exitUsage, flags...), "not compared: ", "every run fails in another way")

	git(t, "checkout -q .")
	editFile(t, "pool_test.go", "t.Errorf", "t.Skipf")
	wantParts(t, stressOutputOf(t, exitUsage, flags...), "not compared: ", "skips itself in some runs")

	git(t, "checkout -q .")
	editFile(t, "pool_test.go", `t.Errorf("%d of 3 jobs have finished", finished)`, "report(t, finished)")
	const helper = "package flaky\n\nimport \"testing\"\n\n" +
		"func report(t *testing.T, n int64) { t.Errorf(\"%d of 3 jobs have finished\", n) }\n"
	if err := os.WriteFile("report_test.go", []byte(helper), 0o600); err != nil {
		t.Fatal(err)
	}
	wantParts(t, stressOutputOf(t, exitViolated, append([]string{"--from", "ci.log"}, flags[2:]...)...), "unchanged: ")

	git(t, "checkout -q .")
	git(t, "mv pool_test.go wait_test.go")
	wantParts(t, stressOutputOf(t, exitViolated, flags...), "unchanged: ")

	editFile(t, "wait_test.go", "func TestWaitCountsEveryJob(t *testing.T) {",
		"func TestOther(*testing.T) {}\nfunc TestWaitCountsEveryJob(t *testing.T) { t.Skip()")
	wantParts(t, stressOutputOf(t, exitUsage, append(flags, "--report=out")...), "not compared: ")
	wantParts(t, readFile(t, "out/summary.md"), "nothing says that it is fixed")
	wantParts(t, readFile(t, "out/junit.xml"), `<skipped message="not compared: `)
}

func TestAFailureOfASubtestIsNotGoneIfItHasBecomeASkip(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool_test.go", "func TestWaitCountsEveryJob(t *testing.T) {",
		"func TestWaitCountsEveryJob(t *testing.T) { t.Run(\"row\", check) }\n\nfunc check(t *testing.T) {")
	commit(t)
	editFile(t, "pool_test.go", "t.Errorf", "t.Skipf")
	out := stressOutputOf(t, exitUsage, "--failure", "jobs have finished", "--against", "HEAD", "--no-real-runs", "--budget=2s")
	wantParts(t, out, "not compared: ", "skips itself in some runs")
}

func TestAFailureIsNotGoneIfAHelperNowReportsItAtTheCaller(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool_test.go", "func TestWaitCountsEveryJob(t *testing.T) {",
		"func TestWaitCountsEveryJob(t *testing.T) { check(t) }\n\nfunc check(t *testing.T) {")
	commit(t)
	editFile(t, "pool_test.go", "func check(t *testing.T) {", "func check(t *testing.T) {\n\tt.Helper()")
	out := stressOutputOf(t, exitViolated, "--failure", "jobs have finished", "--against", "HEAD", "--no-real-runs", "--budget=2s")
	wantParts(t, out, "unchanged: ")
}

func TestAFailureOfEveryRunIsNewOnlyOnceAndANewPackageIsCompared(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	flags := []string{"--against", "HEAD", "-failfast", "--budget=1s", "."}
	editFile(t, "pool.go", "p.finished.Add(1)", "p.finished.Add(0)")
	wantInOrder(t, stressOutputOf(t, exitViolated, flags...), "new: ", "at HEAD: fails in run ", "in the working tree: fails in every run")

	commit(t)
	editFile(t, "pool.go", "// Go starts a job.", "// Go starts one job.")
	if err := os.CopyFS("copy", os.DirFS("sleepy")); err != nil {
		t.Fatal(err)
	}
	editFile(t, "copy/sleepy_test.go", "!saved.Load()", "saved.Load()")
	out := stressOutputOf(t, exitViolated, append(flags, "./copy")...)
	wantInOrder(t, out, "new: example.com/flaky/copy ", "unchanged: example.com/flaky ", "1 fail, ")
}

func TestTheGateCallsNoFailureNewIfTheRevisionDoesNotBuild(t *testing.T) {
	long.Only(t)
	inFlakyExample(t)
	editFile(t, "pool.go", "// Go starts a job.", "var _ = generated")
	commit(t)
	tree{"generated.go": "package flaky\n\nconst generated = 1\n"}.write(t)
	out := stressOutputOf(t, exitUsage, "--against", "HEAD", "--no-real-runs", "--budget=1s")
	wantParts(t, out, "not compared with HEAD", "undefined: generated")
	if strings.Contains(out, "new: ") {
		t.Error(out)
	}
}
