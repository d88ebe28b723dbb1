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

func TestEachLongStepIsDocumented(t *testing.T) {
	list, _ := bash(t, ".ci/long")
	steps := captures(regexp.MustCompile(`(?m)^  ([a-z]\S*)`), list)
	_, section, _ := strings.Cut(readFromRoot(t, "CONTRIBUTING.md"), "\n## The long job\n")
	section, _, _ = strings.Cut(section, "\n## ")
	documented := captures(regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|"), section)
	if len(steps) == 0 || !slices.Equal(steps, documented) {
		t.Errorf("the script has the steps\n%q, and CONTRIBUTING.md has\n%q", steps, documented)
	}
}

const threeSteps = `set -euo pipefail
source .ci/common
script=$0
step_broken() { false; echo "the step went on"; }
step_sound() { echo "it got $1"; }
step_simulated() { # 7 s: it has a budget
  false
}
run_steps "$@"`

func TestAFailedStepFailsTheScriptAfterTheOthersHaveRun(t *testing.T) {
	script := filepath.Join(t.TempDir(), "run")
	if err := os.WriteFile(script, []byte(threeSteps), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		steps string
		exit  int
		want  string
	}{
		{"sound:a/b", 0, "it got a/b"},
		{"broken sound", 1, "it got"},
		{"simulated", 1, "simulated, with a budget of 7 s FAILED"},
		{"broken sound simulated", 1, "/run broken simulated\n"},
		{"sound typo", 2, `unknown name "typo"`},
	} {
		output, exit := bash(t, append([]string{script}, strings.Fields(c.steps)...)...)
		if exit != c.exit || !strings.Contains(output, c.want) || strings.Contains(output, "went on") {
			t.Errorf("%+v: exit %d:\n%s", c, exit, output)
		}
	}
}
