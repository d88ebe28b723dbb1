package rules

// This file runs the scripts of CI, with steps that take no time.

import (
	"fmt"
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
	steps := captures(regexp.MustCompile(`(?m)^  (\S+)`), list)
	_, section, _ := strings.Cut(readFromRoot(t, "CONTRIBUTING.md"), "\n## The long job\n")
	section, _, _ = strings.Cut(section, "\n## ")
	documented := captures(regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|"), section)
	if len(steps) == 0 || !slices.Equal(steps, documented) {
		t.Errorf("the script has the steps\n%q, and CONTRIBUTING.md has\n%q", steps, documented)
	}
}

func TestShardsHaveEachPartOnceAndFitTheirTime(t *testing.T) {
	table := filepath.Join(t.TempDir(), "table")
	const rows = "# a comment\n3750 stock huge\n1050 patched a\n? stock new\n900 patched b\n450 stock c\n"
	if err := os.WriteFile(table, []byte(rows), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = `1 stock huge 1 3
2 stock huge 2 3
3 stock huge 3 3
4 patched a 1 1
5 patched b 1 1
4 stock new 1 1
1 stock c 1 1
`
	if got, exit := bash(t, ".ci/shards", table); got != want || exit != 0 {
		t.Errorf("exit %d:\n%s", exit, got)
	}
}

func TestEachRowOfTheSlowPackagesIsValid(t *testing.T) {
	for row := range strings.Lines(readFromRoot(t, ".ci/slow-packages")) {
		if strings.HasPrefix(row, "#") {
			continue
		}
		fields := slowRow.FindStringSubmatch(row)
		if fields == nil {
			t.Fatalf("%q is not SECONDS RUNTIME FOLDER", row)
		}
		if tests, _ := filepath.Glob(filepath.Join("../../..", fields[2], "*_test.go")); len(tests) == 0 {
			t.Errorf("%s has no tests", fields[2])
		}
	}
}

func TestThePartsOfAPackageHaveEachOfItsTestsOnce(t *testing.T) {
	const folder, parts = "internal/testutil/rules", 3
	selected := map[string]int{}
	for part := 1; part <= parts; part++ {
		flag, _ := bash(t, "-c", fmt.Sprintln(`source .ci/common; eval "$(sed -n '/^part_of() {/,/^}/p' .ci/long)"; part_of`, folder, part, parts))
		for _, name := range alternatives(strings.TrimSpace(strings.TrimPrefix(flag, "-run="))) {
			selected[name]++
		}
	}
	tests, err := testsIn(os.DirFS("../../.."), folder)
	if err != nil || len(tests) <= parts {
		t.Fatal(len(tests), err)
	}
	for _, test := range tests {
		if count := selected["^"+test.name+"$"]; count != 1 {
			t.Errorf("%d parts have %s", count, test.name)
		}
	}
}

const threeSteps = `set -euo pipefail
source .ci/common
step_broken() { false; echo "the step went on"; }
step_sound() { echo "it got $1"; }
step_simulated() { false; }
run_steps "$@"`

func TestAFailedStepFailsTheScriptAfterTheOthersHaveRun(t *testing.T) {
	for _, c := range []struct {
		steps string
		exit  int
		want  string
	}{
		{"sound:a/b", 0, "it got a/b"},
		{"broken sound", 1, "it got sound"},
		{"broken sound simulated", 1, "again: .ci/run broken simulated\n"},
		{"sound typo", 2, `unknown name "typo"`},
	} {
		output, exit := bash(t, append([]string{"-c", threeSteps, "run"}, strings.Fields(c.steps)...)...)
		if exit != c.exit || !strings.Contains(output, c.want) || strings.Contains(output, "went on") {
			t.Errorf("%+v: exit %d:\n%s", c, exit, output)
		}
	}
}
