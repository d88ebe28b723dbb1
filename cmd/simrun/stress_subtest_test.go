//go:build fencepost_integration

package main

// The failure of a log is that of its subtest, and of no sibling.

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

const siblingTests = `package m

import ("math/rand/v2"; "os/exec"; "testing")

func TestRows(t *testing.T) {
	for _, name := range []string{"logged", "sibling"} {
		t.Run(name, func(t *testing.T) { if Count(name != fixed) != 1 { t.Error("lost") } })
	}
}

func TestRenamed(t *testing.T) {
	t.Run("without a wait", func(t *testing.T) { if Count(fixed == "") != 1 { t.Error("lost") } })
}

var runs int

func TestReal(t *testing.T) {
	_ = exec.Command("true").Run()
	t.Run("logged", func(t *testing.T) { if fixed == "" { t.Error("lost") } })
	t.Run("skipped", func(t *testing.T) { t.Skip() })
	t.Run("broken", func(t *testing.T) { t.Error("no variable") })
}

func TestQuota(t *testing.T) {
	_ = exec.Command("true").Run()
	if runs++; runs > 3 { t.Error("no quota") }
	if fixed == "" { t.Error("lost") }
}

func TestHalfFixed(t *testing.T) {
	_ = exec.Command("true").Run()
	if fixed == "" { t.Error("lost") }
	if rand.N(40) == 0 { t.Error("it has given up") }
}

func TestRemoved(t *testing.T) {
	_ = exec.Command("true").Run()
	t.Run("stays", func(t *testing.T) {})
	if fixed == "" { t.Run("goes", func(t *testing.T) { t.Error("lost") }) }
}

var isShared bool

func TestShared(t *testing.T) {
	t.Run("first", func(t *testing.T) { isShared = true })
	t.Run("second", func(t *testing.T) { if Count(fixed == "" || isShared) != 1 { t.Error("lost") } })
}

func TestSteps(t *testing.T) {
	count := 0
	t.Run("adds", func(t *testing.T) { count = int(Count(fixed == "")) })
	t.Run("reads", func(t *testing.T) { if count != 1 { t.Error("lost") } })
}
`

func inSiblingsRepository(t *testing.T) {
	inRepositoryOf(t, tree{"m.go": flakyCode, "m_test.go": siblingTests, "fixed.go": `package m; var fixed = ""`})
}

// fromLost gives stress a log in which a test has failed at a line.
func fromLost(t *testing.T, wantExit int, test string, line int, flags ...string) string {
	t.Helper()
	tree{"ci.log": fmt.Sprintf("--- FAIL: %s (0.00s)\n    m_test.go:%d: lost\n", test, line)}.write(t)
	return stressOutputOf(t, wantExit, append([]string{"--from=ci.log", "--budget=2s"}, flags...)...)
}

func TestAFixOfOneSubtestIsNotBlamedForItsSiblings(t *testing.T) {
	long.Only(t)
	inSiblingsRepository(t)
	tree{"fixed.go": `package m; var fixed = "logged"`}.write(t)
	editFile(t, "m_test.go", "without a wait", "with a wait")
	wantParts(t, fromLost(t, exitHolds, "TestRows/logged", 7, "--no-real-runs"), "not reproduced")
	wantParts(t, fromLost(t, exitViolated, "TestRows/random", 7, "--no-real-runs"), "TestRows/sibling")
	wantParts(t, fromLost(t, exitHolds, "TestRenamed/without_a_wait", 12, "--against=HEAD", "--no-real-runs"), "gone: ", "has other subtests")
	wantParts(t, fromLost(t, exitHolds, "TestReal/logged", 19, "--against=HEAD"), "gone: ")
	wantParts(t, fromLost(t, exitHolds, "TestQuota", 27, "--against=HEAD"), "gone: ", "no quota")
}

func TestAFailureOfALogIsNotGoneAfterHalfAFix(t *testing.T) {
	long.Only(t)
	inSiblingsRepository(t)
	tree{"fixed.go": `package m; var fixed = "logged"`}.write(t)
	wantParts(t, fromLost(t, exitUsage, "TestHalfFixed", 32, "--against=HEAD", "--budget=6s"), "fail in another way")
	wantParts(t, fromLost(t, exitUsage, "TestRemoved/goes", 39, "--against=HEAD"), "lacks TestRemoved/goes")
	wantParts(t, fromLost(t, exitViolated, "TestShared/second", 46, "--against=HEAD", "--no-real-runs"), "unchanged: ")
}

func TestThePlanOfALogsSubtestIsKeptWhereASearchFindsIt(t *testing.T) {
	long.Only(t)
	inSiblingsRepository(t)
	fromLost(t, exitViolated, "TestRenamed/without_a_wait", 12, "--no-real-runs", "--keep")
	if plans, _ := filepath.Glob("testdata/simtest/TestRenamed/*.txt"); len(plans) != 1 {
		t.Errorf("the folder of the test has the plans %q", plans)
	}
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-run=TestRenamed")
	wantBugInFirstRun(t, results, "TestRenamed", "lost")
}

func TestASubtestThatFailsOnlyAloneIsReportedWithAWayOut(t *testing.T) {
	long.Only(t)
	inSiblingsRepository(t)
	tree{"fixed.go": `package m; var fixed = "yes"`}.write(t)
	wantParts(t, fromLost(t, exitViolated, "TestSteps/reads", 52), "fails at once alone", "--failure with -run TestSteps")
	folder := t.TempDir()
	out := stressOutputOf(t, exitHolds, "--failure=lost", "-run=TestSteps", "--budget=2s", "--against=HEAD", "--report", folder)
	wantParts(t, out, "gone: ")
	wantParts(t, readFile(t, filepath.Join(folder, "results.csv")), "stress,against HEAD,")
}
