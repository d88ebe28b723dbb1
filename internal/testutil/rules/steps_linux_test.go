package rules

// This file runs the scripts of CI, with steps that take no time.

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func bash(t *testing.T, arguments ...string) (output string, exit int) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "bash", arguments...)
	command.Dir = "../../.."
	out, err := command.CombinedOutput()
	if command.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), command.ProcessState.ExitCode()
}

func readFromRoot(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachLongStepIsInOneDocumentedJob(t *testing.T) {
	list, _ := bash(t, ".ci/long")
	listed := captures(regexp.MustCompile(`(?m)^  (\S+)`), list)
	defined := captures(stepStart, readFromRoot(t, ".ci/long"))
	if len(defined) == 0 || !slices.Equal(listed, defined) {
		t.Errorf("the jobs have the steps\n%q, and the script defines\n%q", listed, defined)
	}
	jobs := captures(regexp.MustCompile(`(?m)^(\S+)`), list)
	for _, job := range jobs {
		if !strings.Contains(readFromRoot(t, "CONTRIBUTING.md"), "\n| `"+job+"` |") {
			t.Errorf("CONTRIBUTING.md has no row for the job %s", job)
		}
	}
	names := slices.Concat(jobs, defined, captures(stepStart, readFromRoot(t, ".ci/run")))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			t.Errorf("two jobs or steps have the name %s", name)
		}
	}
}

// In this script, the only go command that fails is the check of the ratchet.
const threeSteps = `set -euo pipefail
unset RATCHET_FOLDER
source .ci/common
go() { [ "$1" != test ]; }
step_broken() { false; echo "the step went on"; }
step_sound() { echo "asked for $LONG_TESTS"; }
step_simulated() { true; }
run_steps "$@"`

func TestAFailedStepFailsTheScriptAfterTheOthersHaveRun(t *testing.T) {
	for _, c := range []struct {
		steps string
		exit  int
		want  string
	}{
		{"sound", 0, "asked for sound"},
		{"broken sound", 1, "asked for sound"},
		{"broken sound simulated", 1, "again: .ci/run broken simulated\n"},
		{"sound typo", 2, `unknown name "typo"`},
	} {
		output, exit := bash(t, append([]string{"-c", threeSteps, "run"}, strings.Fields(c.steps)...)...)
		if exit != c.exit || !strings.Contains(output, c.want) || strings.Contains(output, "went on") {
			t.Errorf("%+v: exit %d:\n%s", c, exit, output)
		}
	}
}
