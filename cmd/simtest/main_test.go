//go:build fencepost_integration

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const module = "github.com/fencepost-sim/fencepost"

func TestItActsAsGoTest(t *testing.T) {
	program := filepath.Join(t.TempDir(), "simtest.exe")
	if out, err := exec.Command("go", "build", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, c := range []struct {
		arguments, want string
		status          int
	}{
		{"-C ../.. ./examples/jobqueue -list .", "ok  ", 0},
		{"../../examples/jobqueue -run CrashTable -bug", "reproduce go run " + module + "/cmd/simtest " + module + "/examples/jobqueue", 1},
		{"-count=x", "invalid value", 2},
		{"-C nowhere", "simtest: -C: chdir nowhere", 2},
	} {
		command := exec.Command(program, strings.Fields(c.arguments)...)
		command.Env = append(command.Environ(), "FENCEPOST_BUDGET=")
		out, err := command.CombinedOutput()
		if command.ProcessState.ExitCode() != c.status || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: %v, want the status %d and %q in:\n%s", c.arguments, err, c.status, c.want, out)
		}
	}
}

// What it imports is compiled a second time, with the deterministic runtime.
func TestItStaysSmall(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{.ImportPath}} {{.Module}}").Output()
	if err != nil || len(out) == 0 {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		path, owner, _ := strings.Cut(strings.TrimSpace(line), " ")
		if path == "net" || (owner != "<nil>" && owner != module) {
			t.Errorf("it imports %s", path)
		}
	}
}
