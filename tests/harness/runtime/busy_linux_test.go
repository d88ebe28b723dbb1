//go:build fencepost_integration

package runtime

// Work with so many operations that the runtime pauses it, like the migrations of SQLite in Go. The
// first pause must come at the same operation in every run of a plan.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// workUntilPaused returns the number of operations that it has made by then.
func workUntilPaused() (operations int) {
	var isPaused atomic.Bool
	time.AfterFunc(time.Nanosecond, func() { isPaused.Store(true) })
	for !isPaused.Load() {
		operations++
	}
	return operations
}

func TestNoHookMovesThePauseOfBusyWork(t *testing.T) {
	name := filepath.Join(t.TempDir(), "data")
	useFile := func() {
		writeErr := os.WriteFile(name, []byte("a"), 0o600)
		_, readErr := os.ReadFile(name)
		if err := errors.Join(writeErr, readErr, os.Remove(name)); err != nil {
			panic(err)
		}
	}
	// The first use of a file in the test binary initializes caches, which may move the pause.
	runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) { useFile() })
	var operations int
	report := runAlone(t, simtest.Options{Plan: "\n"}, func(context.Context, *simtest.World) {
		useFile()
		operations = workUntilPaused()
		panic("replay this run") // only a failure has a subject to run with hooks
	})
	wantViolation(t, report, "no process panics", "replay this run")
	failure := report.Failures[0]
	want := operations
	for hook, hooks := range map[string]world.Hooks{
		"no hook":       {},
		"Synchronizing": {Synchronizing: func(string, time.Duration, simos.Operation) {}},
		"Accessing":     {Accessing: func(string, int, time.Duration, string, string) {}},
		"Visiting":      {Visiting: func(*simos.Visit) {}},
		"Calling":       {Calling: func(int, world.Caller) {}},
	} {
		operations = 0
		_, err := failure.Subject.Run(failure.Outcome.Plan, failure.Outcome.Seed, hooks)
		if err != nil || operations != want {
			t.Errorf("with %s, the pause comes after %d operations, want %d: %v", hook, operations, want, err)
		}
	}
}

// warningOfBusyRuns compares the two runs without faults. Each calls prepare with its number, works
// until its first pause, and sends how far it has come.
func warningOfBusyRuns(t *testing.T, prepare func(run int64)) string {
	t.Helper()
	o := simtest.Options{Runs: simtest.NoRuns, Budget: time.Hour}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		o.Without = append(o.Without, entry.Kind)
	}
	var runs atomic.Int64
	report := runAlone(t, o, func(context.Context, *simtest.World) {
		prepare(runs.Add(1))
		answer, err := http.Get(fmt.Sprint("http://feed/", workUntilPaused()))
		if err != nil {
			panic(err)
		}
		answer.Body.Close()
	})
	if len(report.Failures) > 0 || runs.Load() < 2 {
		t.Fatalf("%d runs: %v", runs.Load(), report.Failures)
	}
	return report.Warning
}

// An allocator trims a mapping to its alignment in one call or in two, depending on its address.
func TestUnmappingDoesNotMoveThePauseOfBusyWork(t *testing.T) {
	warning := warningOfBusyRuns(t, func(run int64) {
		page := uintptr(os.Getpagesize())
		const flags = syscall.MAP_ANON | syscall.MAP_PRIVATE
		address, _, errno := syscall.Syscall6(syscall.SYS_MMAP, 0, 2*page, syscall.PROT_READ, flags, ^uintptr(0), 0)
		length := page * uintptr(1+run%2)
		for offset := uintptr(0); offset < 2*page && errno == 0; offset += length {
			_, _, errno = syscall.Syscall(syscall.SYS_MUNMAP, address+offset, length, 0)
		}
		if errno != 0 {
			panic(errno)
		}
	})
	if warning != "" {
		t.Error(warning)
	}
}

func TestPauseThatACacheHasMovedIsNamedAsACause(t *testing.T) {
	var cache sync.Map
	warning := warningOfBusyRuns(t, func(int64) { cache.LoadOrStore("key", "value") })
	if !strings.Contains(warning, "nondeterminism") || !strings.Contains(warning, "a was paused as a busy loop") {
		t.Errorf("the warning is %q", warning)
	}
}
