package seccomp

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// restless is an argument that keeps the scheduler of a launcher busy.
const restless = "restless"

// Variables are initialized before the launcher's init runs.
var _ = func() bool {
	if os.Args[0] != launcherName || !slices.Contains(os.Args, restless) {
		return false
	}
	runtime.GOMAXPROCS(4)
	go func() {
		for stats := new(runtime.MemStats); ; {
			runtime.ReadMemStats(stats) // which stops the world
		}
	}()
	time.Sleep(time.Millisecond)
	return true
}()

// If the scheduler ran between the filter and the message, its first system call would wait for a
// supervisor that does not exist yet.
func TestALauncherSendsItsListenerWhileItsSchedulerIsBusy(t *testing.T) {
	if err := Available(); err != nil {
		t.Skip(err)
	}
	var rules []Rule
	for _, call := range []uint32{unix.SYS_FUTEX, unix.SYS_CLONE, unix.SYS_SCHED_YIELD, unix.SYS_NANOSLEEP} {
		rules = append(rules, Rule{Syscall: call, Handle: func(*Call) Answer { return Continue }})
	}
	// The kernel takes milliseconds to compile a long filter, and the world stops meanwhile.
	rules = slices.Repeat(rules, 300)
	for launch := range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // which kills a launcher that hangs
		shell := exec.CommandContext(ctx, "sh", "-c", ":", restless)
		_, err := Start(shell, rules, shell.Start)
		if err == nil {
			err = shell.Wait()
		}
		cancel()
		if err != nil {
			t.Fatalf("launch %d: %v, %v", launch, err, context.Cause(ctx))
		}
	}
}
