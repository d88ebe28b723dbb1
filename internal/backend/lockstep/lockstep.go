// Package lockstep has what real servers need to run in virtual time: a library to preload, and
// sockets that wait without yielding to the simulation's scheduler.
package lockstep

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// ResponseTimeout bounds each wait for a server, in real time.
const ResponseTimeout = 15 * time.Second

// ErrTimeout is the error after that time.
var ErrTimeout = fmt.Errorf("no answer in %v of real time", ResponseTimeout)

// Epoch is the time at which every world starts.
var Epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Compile builds a shared library from C source.
func Compile(source, output string, flags ...string) error {
	compiler := strings.Fields(cmp.Or(strings.TrimSpace(os.Getenv("CC")), "cc"))
	cmd := exec.Command(compiler[0], append(compiler[1:], flags...)...)
	if cmd.Err != nil {
		return fmt.Errorf("virtual time needs a C compiler: install one (apt-get install gcc), or set CC: %w", cmd.Err)
	}
	cmd.Args = append(cmd.Args, "-O1", "-shared", "-fPIC", "-o", output, "-xc", "-")
	cmd.Stdin = strings.NewReader(source)
	return Run(cmd)
}

// Run runs a command, and returns its output as part of any error.
func Run(cmd *exec.Cmd) error {
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd.Path, err, output)
	}
	return nil
}

// CheckSocketDir returns an error if the sockets below dir would have too long a path.
func CheckSocketDir(dir string) error {
	const maxLength = 80 // the path of a Unix socket has at most 107 bytes
	if len(dir) > maxLength {
		return fmt.Errorf("%s is too long for a Unix socket: set TMPDIR to a shorter path", dir)
	}
	return nil
}
