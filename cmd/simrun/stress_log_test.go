//go:build fencepost_integration

package main

// What simrun stress answers when it is given a log or a failure.

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// fromLog searches testdata/aimed for one message of a test.
func fromLog(t *testing.T, wantExit int, test string, line int, message string, flags ...string) string {
	t.Helper()
	tree{"ci.log": fmt.Sprintf("--- FAIL: %s (0.00s)\n    aimed_test.go:%d: %s\n", test, line, message)}.write(t)
	return stressOutputOf(t, wantExit, append([]string{"--from=ci.log", "--no-real-runs"}, flags...)...)
}

func TestTheAimWidensAsFarAsTheUserLetsIt(t *testing.T) {
	inModule(t, "testdata/aimed")
	const sibling, earlier = "a sibling has overwritten the cell", "an earlier test has overwritten the cell"
	wantParts(t, fromLog(t, exitViolated, "TestRows/reads", 29, sibling, "--budget=10m"), "reproduced in run ", "-run '^TestRows$'")
	wantParts(t, fromLog(t, exitViolated, "TestFinds", 41, earlier, "--budget=10m"), "TestLeaves, TestFinds, in one process")
	wantParts(t, fromLog(t, exitHolds, "TestFinds", 41, earlier, "--budget=10m", "-run=TestFinds"), "not reproduced in 1 run")
}

func TestALogsMessageMayHaveChangedButNotThatOfTheFlag(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/aimed")
	out := fromLog(t, exitViolated, "TestTwoMessages", 50, "nothing is written", "--budget=10m")
	wantInOrder(t, out, "reproduced in run ", "aimed_test.go:50: nothing is written\n")

	out = fromLog(t, exitViolated, "TestTwoMessages", 50, "its old wording", "--budget=1s", "-run=TestTwoMessages")
	wantParts(t, out, "the line is the same, but the message is another")

	out = stressOutputOf(t, exitHolds, "--failure=aimed_test.go:50: its old wording", "--no-real-runs", "--budget=1s", "-run=TestTwoMessages")
	wantInOrder(t, out, "not reproduced in ", " runs, but the test has failed in another way: aimed_test.go:50: ", "cell.Store(value)", "reproduce ")
}

func TestARealFailureIsPrintedBeforeTheSearchAndNoneIsHidden(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/aimed")
	out := stressOutputOf(t, exitViolated, "--failure=it is broken", "-run=TestOnlyForReal")
	wantInOrder(t, out, "reproduced by the stock go test in 1 run; searching for its story", "aimed_test.go:87", "not simulated")

	t.Setenv("DATABASE", "postgres://app:hunter2secret@db.invalid/x")
	out = stressOutputOf(t, exitViolated, "--failure=it is broken", "-run=TestOnlyForReal", "--report=out")
	wantParts(t, readFile(t, "out/results.json"), "db.invalid")
	wantNone(t, out+readFile(t, "out/results.json"), "hunter2secret")

	out = stressOutputOf(t, exitHolds, "--failure=it is lost", "-run=TestOnlyForReal", "--budget=1s")
	wantInOrder(t, out, "but the test has failed in another way in the stock go test", "The first printed:", "aimed_test.go:87")
}

func TestALateLogPanicsIfNoLaterTestIsSelected(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/aimed")
	flags := []string{"--no-real-runs", "--budget=10m"}
	wantParts(t, stressOutputOf(t, exitViolated, append(flags, "-run=TestLogsLate")...), "Log in goroutine after TestLogsLate has completed")
	stressOutputOf(t, exitHolds, append(flags, "-run=TestLogsLate|TestHasItsEvent")...)
}

func TestATimeoutCountsOnlyIfItsEventIsLate(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/aimed")
	flags := []string{"--failure=it has timed out", "--no-real-runs"}
	out := stressOutputOf(t, exitHolds, append(flags, "-run=TestHasItsEvent", "--budget=2s")...)
	wantParts(t, out, "not reproduced", "not counted: aimed_test.go:71")
	wantParts(t, stressOutputOf(t, exitViolated, append(flags, "-run=TestAwaitsItsEvent")...), "margin 1")
}

func TestAStoryBetweenTwoLinesOfALibraryNamesTheUsersLine(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/aimed")
	for test, want := range map[string]string{
		"TestMutex": "it was started from limiter.go:12, slots.go:15",
		"TestSlot":  "limiter.go:8 was called from slots.go:22",
	} {
		wantParts(t, stressOutputOf(t, exitViolated, "--failure=is not done", "--no-real-runs", "-run", test, "./slots"), want)
	}
}

func TestAFailureOfALogIsNotGoneWithItsSubtestNorByALongerDelay(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("testing"; "time")

func TestRows(t *testing.T) {
	for _, name := range []string{"good", "bad"} {
		t.Run(name, func(t *testing.T) { if name == "bad" { t.Error("it is bad") } })
	}
}

func TestNotEarly(t *testing.T) {
	fired := make(chan int, 1)
	time.AfterFunc(20*time.Millisecond, func() { fired <- 1 })
	select {
	case <-fired:
		t.Error("too early")
	case <-time.After(10 * time.Millisecond):
	}
}
`
	inRepositoryOf(t, tree{"m_test.go": tests, "ci.log": "--- FAIL: TestRows/bad (0.00s)\n    m_test.go:7: it is bad\n"})
	editFile(t, "m_test.go", `"good", "bad"`, `"good"`)
	editFile(t, "m_test.go", "20*time", "300*time")
	wantParts(t, stressOutputOf(t, exitUsage, "--from=ci.log", "--against=HEAD", "-run=TestRows"), "not compared: ", "is missing or skipped")
	out := stressOutputOf(t, exitViolated, "--failure=too early", "--against=HEAD", "-run=TestNotEarly", "--no-real-runs")
	wantParts(t, out, "margin widened")
}
