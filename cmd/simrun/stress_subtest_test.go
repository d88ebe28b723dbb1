package main

// The failure of a log is that of its subtest, and of no sibling.

import (
	"fmt"
	"path/filepath"
	"testing"
)

const siblingTests = `package m

import ("os/exec"; "testing")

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
	inSiblingsRepository(t)
	tree{"fixed.go": `package m; var fixed = "logged"`}.write(t)
	editFile(t, "m_test.go", "without a wait", "with a wait")
	wantParts(t, fromLost(t, exitHolds, "TestRows/logged", 7, "--no-real-runs"), "not reproduced")
	wantParts(t, fromLost(t, exitViolated, "TestRows/random", 7, "--no-real-runs"), "TestRows/sibling")
	wantParts(t, fromLost(t, exitHolds, "TestRenamed/without_a_wait", 12, "--against=HEAD", "--no-real-runs"), "gone: ", "has other subtests")
	wantParts(t, fromLost(t, exitHolds, "TestReal/logged", 19, "--against=HEAD"), "gone: ")
	wantParts(t, fromLost(t, exitHolds, "TestQuota", 27, "--against=HEAD"), "gone: ", "no quota")
}

func TestThePlanOfALogsSubtestIsKeptWhereASearchFindsIt(t *testing.T) {
	inSiblingsRepository(t)
	fromLost(t, exitViolated, "TestRenamed/without_a_wait", 12, "--no-real-runs", "--keep")
	if plans, _ := filepath.Glob("testdata/simtest/TestRenamed/*.txt"); len(plans) != 1 {
		t.Errorf("the folder of the test has the plans %q", plans)
	}
	results, _ := stressResults(t, exitViolated, "--no-real-runs", "-run=TestRenamed")
	wantBugInFirstRun(t, results, "TestRenamed", "lost")
}
