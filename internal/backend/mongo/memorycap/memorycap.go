// Package memorycap runs a test in a process with little memory, so that a missing limit fails the
// test instead of the machine. It needs Linux, and a build without the race detector.
package memorycap

import (
	"os"
	"os/exec"
	"testing"
)

const variable = "FENCEPOST_TEST_MEMORY_CAP"

// Child reports whether this is the capped process. If not, it runs the top-level test t in one
// with 1.5 GiB, and the caller returns.
func Child(t *testing.T) bool {
	t.Helper()
	if os.Getenv(variable) != "" {
		return true
	}
	child := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -d 1572864 && exec "$@"`,
		"sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"=1", "GOGC=100")
	if output, err := child.CombinedOutput(); err != nil {
		t.Fatalf("under the memory cap: %v\n%.4000s", err, output)
	}
	return false
}
