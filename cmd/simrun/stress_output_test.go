//go:build fencepost_integration

package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

func TestOneFailureHidesNoOther(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	results, output := stressResults(t, exitViolated, "./hiding")
	wantParts(t, output["TestKnownAndNew"], "a new bug", "accepted finding: ")
	wantParts(t, output["TestTwoMargins"], "the worker has not started", "the report is not written")
	if known := results["TestKnownRace"]; len(known.Accepted) != 1 || len(known.Obsolete) > 0 {
		t.Errorf("want an accepted finding, and no obsolete plan: %+v", known)
	}
}

// endlessTests adds a test that leaves a file behind, and whose search is never complete.
const endlessTests = `import ("os"; "sync"; "testing")

func TestEndless(t *testing.T) {
	os.CreateTemp("", "left")
	var mutex sync.Mutex
	for range 50_000 {
		go func() { mutex.Lock(); mutex.Unlock() }()
	}
}`

func TestAFailureIsStreamedAndAnInterruptionLosesNothing(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	inFlakyExample(t)
	editFile(t, "pool_test.go", `import "testing"`, endlessTests)
	temporary := t.TempDir()
	command := exec.Command(program, "stress", "-json", "--no-race", "--no-real-runs", "--budget=10h", "--report=out")
	command.Env = append(command.Environ(), "TMPDIR="+temporary)
	events, err := command.StdoutPipe()
	if err != nil || command.Start() != nil {
		t.Fatal("it does not start:", err)
	}
	var last string
	interrupted := false
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		last = lines.Text()
		if !interrupted && strings.Contains(last, `"Action":"fail"`) {
			interrupted = command.Process.Signal(syscall.SIGTERM) == nil
		}
	}
	if err := command.Wait(); command.ProcessState.ExitCode() != exitUsage {
		t.Errorf("want the status of an interruption, got %v", err)
	}
	wantParts(t, last, `"Action":"fail","Package":"example.com/flaky","Elapsed"`)
	wantParts(t, readFile(t, "out/junit.xml"), "2 of 3 jobs have finished", "TestEndless", "it was interrupted")
	if left, _ := filepath.Glob(filepath.Join(temporary, "*")); len(left) > 0 {
		t.Errorf("it has left %q", left)
	}
}

func TestGotestsumReadsTheEventsOfStress(t *testing.T) {
	long.Only(t)
	gotestsum, err := exec.Command("go", "-C", "../..", "tool", "-modfile=.ci/tools.mod", "-n", "gotestsum").Output()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	inFlakyExample(t)
	// The subtest with a child process makes stress search the subtests one by one.
	editFile(t, "pool_test.go", `import "testing"`, `import ("os/exec"; "testing")
		func TestSuite(t *testing.T) {
			t.Run("child", func(t *testing.T) {
				if err := exec.Command("true").Run(); err != nil {
					t.Fatal(err)
				}
			})
			t.Run("flaky", TestWaitCountsEveryJob)
		}`)
	out, _ := exec.Command(strings.TrimSpace(string(gotestsum)), "--junitfile=out.xml", "--raw-command", "--",
		program, "stress", "-json", "--no-race", "--no-real-runs", "--budget=2s", "-run=TestSuite").CombinedOutput()
	wantParts(t, string(out), "TestSuite/flaky", "DONE 3 tests, 1 skipped, 2 failures in ")
	wantParts(t, readFile(t, "out.xml"), `tests="3" failures="2" errors="0"`)
}
