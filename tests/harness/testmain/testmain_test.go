//go:build fencepost_integration && (linux || darwin)

package testmain

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// result is what an inner test binary has done.
type result struct {
	status int
	output string
	events string // of TestMain
}

// innerCommand selects inner tests by the rest of their names. Its environment has only settings.
func innerCommand(t *testing.T, folder, tests string, settings ...string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestInner("+tests+")$")
	command.Env = append(settings, "INNER_FOLDER="+folder, "TMPDIR="+folder, "PATH="+os.Getenv("PATH"))
	return command
}

func runInner(t *testing.T, tests string, settings ...string) result {
	t.Helper()
	folder := t.TempDir()
	command := innerCommand(t, folder, tests, settings...)
	output, _ := command.CombinedOutput() // the result has its status
	events, err := os.ReadFile(filepath.Join(folder, "log"))
	if err != nil {
		t.Fatal(err, string(output))
	}
	left, _ := filepath.Glob(filepath.Join(folder, "fencepost-*")) // the pattern is valid
	if len(left) > 0 {
		t.Errorf("temporary files are left: %q", left)
	}
	return result{command.ProcessState.ExitCode(), string(output), strings.TrimSpace(string(events))}
}

func (r result) want(t *testing.T, status int, events string, parts ...string) {
	t.Helper()
	if r.status != status || r.events != events {
		t.Errorf("status %d after %q, want %d after %q:\n%s", r.status, r.events, status, events, r.output)
	}
	for _, part := range parts {
		if !strings.Contains(r.output, part) {
			t.Errorf("%q is missing from:\n%s", part, r.output)
		}
	}
}

const once = "setup teardown"

func TestAPassingTestRunsTestMainOnce(t *testing.T) {
	runInner(t, "FillsFixture|Passes|UsesFixture").want(t, 0, once)
}

func TestAFailureIsReplayedAfterTheTeardown(t *testing.T) {
	for _, failing := range []string{"Fails", "FailsUnderStress"} {
		r := runInner(t, "FillsFixture|"+failing+"|UsesFixture")
		r.want(t, 1, once+" "+once, "a bug", "--- PASS: TestInnerUsesFixture")
		if strings.Contains(r.output, "fresh process") {
			t.Errorf("the failure did not replay:\n%s", r.output)
		}
	}
}

func TestEitherSettingPreventsTheReplay(t *testing.T) {
	runInner(t, "Fails", "FENCEPOST_FRESH_REPLAY=off").want(t, 1, once, "a bug")
	runInner(t, "Fails", "FENCEPOST_SUPERVISOR=off").want(t, 1, once, "a bug")
}

func TestAnUnknownSettingIsAnError(t *testing.T) {
	runInner(t, "Passes", "FENCEPOST_FRESH_REPLAY=yes").want(t, 1, once, `FENCEPOST_FRESH_REPLAY is "yes"`)
	runInner(t, "Passes", "FENCEPOST_SUPERVISOR=no").want(t, 1, once, `FENCEPOST_SUPERVISOR is "no"`)
}

func TestATableInAnotherOrderIsNotNondeterminism(t *testing.T) {
	r := runInner(t, "Table", "FENCEPOST_FRESH_REPLAY=all")
	if strings.Count(r.events, "setup") != 4 || strings.Contains(r.output, "fresh process") {
		t.Errorf("want three replays that agree, got %q:\n%s", r.events, r.output)
	}
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

func TestAPortMayBeOpenedBeforeSetup(t *testing.T) {
	runInner(t, "Passes", "INNER_ADDRESS="+freeAddress(t)).want(t, 0, once)
}

func TestTheWorkersAfterAFatalErrorGetThePortAndTheFolder(t *testing.T) {
	r := runInner(t, "HasAFatalError|IsInItsFolder", "INNER_ADDRESS="+freeAddress(t))
	r.want(t, 1, "setup setup "+once, "violated: no process has a fatal error", "--- PASS: TestInnerIsInItsFolder")
}

func TestAFatalErrorIsPrintedIfTheBinaryCannotStartAgain(t *testing.T) {
	folder := t.TempDir()
	program, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	command := innerCommand(t, folder, "HasAFatalError", "INNER_NOT_EXECUTABLE=1")
	command.Path = filepath.Join(folder, "copy.test")
	command.Args[0] = command.Path
	if err := os.WriteFile(command.Path, program, 0o700); err != nil {
		t.Fatal(err)
	}
	output, _ := command.CombinedOutput() // the result has its status
	r := result{status: command.ProcessState.ExitCode(), output: string(output)}
	r.want(t, 2, "", "fatal error: go of nil func", "cannot start "+command.Path+" again")
}

func TestEachRepetitionReportsAFatalError(t *testing.T) {
	command := innerCommand(t, t.TempDir(), "HasAFatalError")
	command.Args = append(command.Args, "-test.count=2")
	output, _ := command.CombinedOutput() // it fails
	if strings.Count(string(output), "--- FAIL: TestInnerHasAFatalError") != 2 || strings.Contains(string(output), "none of these runs") {
		t.Error(string(output))
	}
}

func TestWithoutTheSupervisorAFatalErrorEndsTheBinary(t *testing.T) {
	runInner(t, "HasAFatalError", "FENCEPOST_SUPERVISOR=off").want(t, 2, "setup", "fatal error: go of nil func")
}
