// Package loopback runs a test in a network namespace that has only loopback, so that a real client
// can reach no real server, whatever the code under test does.
package loopback

import (
	"os/exec"
	"regexp"
	"testing"
)

// isInside is set in a process that Command has started.
var isInside bool

// Only reports whether a top-level test runs in such a namespace. If it does not, Only runs it
// again in one, and the caller returns.
func Only(t *testing.T) bool {
	t.Helper()
	if isInside {
		return true
	}
	out, err := Command(t, "-test.run=^"+regexp.QuoteMeta(t.Name())+"$", "-test.v").CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if regexp.MustCompile(`(?m)^--- SKIP`).Match(out) {
		t.Skipf("%s", out)
	}
	return false
}

// Command returns the test binary as a command in a new namespace. It skips the test on a system
// that has none.
func Command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	command, err := isolated(t.Context(), args)
	if err != nil {
		t.Skip("no network namespace: ", err)
	}
	return command
}
