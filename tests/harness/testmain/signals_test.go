//go:build fencepost_integration && (linux || darwin)

package testmain

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestInnerDaemon(*testing.T) {
	inner(func() {
		reload := make(chan os.Signal, 1)
		signal.Notify(reload, syscall.SIGHUP)
		fmt.Println("pid", os.Getpid())
		select {
		case <-reload:
		case <-time.After(time.Minute):
			os.Exit(3)
		}
	})
}

// The daemon has simulated before, so it is ready for a fatal error.
func TestAChildHasItsOwnPidAndSignals(t *testing.T) {
	for sent, want := range map[syscall.Signal]string{syscall.SIGHUP: "exit status 0", syscall.SIGTERM: "signal: terminated"} {
		child := innerCommand(t, t.TempDir(), "Passes|Daemon")
		out, err := child.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := child.Start(); err != nil {
			t.Fatal(err)
		}
		if pid := readPid(out); pid != strconv.Itoa(child.Process.Pid) {
			t.Errorf("the daemon has the pid %q, and the child %d", pid, child.Process.Pid)
		}
		if err := child.Process.Signal(sent); err != nil {
			t.Fatal(err)
		}
		_ = child.Wait() // its state has the result
		if child.ProcessState.String() != want {
			t.Errorf("after %v: %v, want %s", sent, child.ProcessState, want)
		}
	}
}

func readPid(out io.Reader) string {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if pid, ok := strings.CutPrefix(lines.Text(), "pid "); ok {
			return pid
		}
	}
	return ""
}
