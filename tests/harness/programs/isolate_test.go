//go:build fencepost_integration

package programs

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/memory"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/testdata/kit"
)

// freshState is what Go's own initialization gives.
var freshState = state.Describe()

func each(main func(p *simtest.Process)) func(*simtest.World) {
	return func(w *simtest.World) {
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(_ context.Context, p *simtest.Process) error {
				main(p)
				return nil
			})
		}
	}
}

func TestIsolateSeparatesVariablesAndEnvironment(t *testing.T) {
	t.Setenv("INHERITED", "yes")
	var seen []string
	var returned error
	report := once(t, simtest.Options{Isolate: true}, each(func(p *simtest.Process) {
		before := state.Describe()
		state.Change()
		os.Setenv("NODE", p.Name())
		time.Sleep(time.Second)
		if before == freshState && state.Describe() != freshState && os.Getenv("NODE") == p.Name() {
			seen = append(seen, os.Getenv("INHERITED"))
		}
		returned = state.ErrBusy
	}))
	if strings.Join(seen, " ") != "yes yes" || state.Describe() != freshState || report.NotSimulated != nil {
		t.Errorf("seen %q, shared state %s, not simulated: %q", seen, state.Describe(), report.NotSimulated)
	}
	if !errors.Is(returned, state.ErrBusy) {
		t.Error("a process has its own sentinel error")
	}
}

func TestAWriteToASharedVariableIsReported(t *testing.T) {
	var counts []int64
	report := once(t, simtest.Options{}, each(func(*simtest.Process) { counts = append(counts, state.Count()) }))
	if counts[1] != counts[0]+1 {
		t.Errorf("without Isolate the processes must share the counter: %v", counts)
	}
	if notes := report.NotSimulated; len(notes) != 1 ||
		!strings.Contains(notes[0], "state.calls is written at state.go:79") || !strings.Contains(notes[0], "Options.Isolate") {
		t.Errorf("got %q", notes)
	}
}

func TestAWriteThroughAPointerIsReported(t *testing.T) {
	notes := strings.Join(once(t, simtest.Options{}, each(func(*simtest.Process) { memory.Write() })).NotSimulated, "\n")
	for _, way := range []string{"Method", "Argument", "Copy", "Getter", "Library", "Package", "Interface"} {
		if !strings.Contains(notes, "memory.by"+way+" is written at memory.go:") {
			t.Errorf("by%s is not in %s", way, notes)
		}
	}
	if notes := once(t, simtest.Options{}, each(func(*simtest.Process) { memory.Read() })).NotSimulated; len(notes) > 0 {
		t.Errorf("got %q", notes)
	}
}

func TestAVariableThatCannotBeIsolatedIsReported(t *testing.T) {
	notes := once(t, simtest.Options{Isolate: true}, each(func(*simtest.Process) { state.WriteLinked() })).NotSimulated
	if len(notes) != 1 || !strings.Contains(notes[0], "state.linked") || !strings.Contains(notes[0], "linkname") {
		t.Errorf("got %q", notes)
	}
}

// admitting lets two goroutines ask for one place.
func admitting(newAdmit func() func() bool) func(*simtest.World) {
	return func(w *simtest.World) {
		wrong := w.Never("both are admitted")
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			var group sync.WaitGroup
			var admitted [2]bool
			admit := newAdmit()
			for i := range admitted {
				group.Go(func() { admitted[i] = admit() })
			}
			if group.Wait(); admitted[0] && admitted[1] {
				wrong.Saw(p, "two")
			}
			return nil
		})
	}
}

func TestCheckThenActOnAtomicFunctions(t *testing.T) {
	twins.Check(t, "both are admitted", admitting(func() func() bool {
		var n int64
		return func() bool { return atomic.LoadInt64(&n) == 0 && atomic.AddInt64(&n, 1) > 0 }
	}), admitting(func() func() bool {
		var n int64
		return func() bool { return atomic.CompareAndSwapInt64(&n, 0, 1) }
	}))
}

func TestCheckThenActOnAnAtomicPointer(t *testing.T) {
	twins.Check(t, "both are admitted", admitting(func() func() bool {
		var owner atomic.Pointer[int]
		return func() bool {
			free := owner.Load() == nil
			owner.Store(new(1))
			return free
		}
	}), admitting(func() func() bool {
		var owner atomic.Pointer[int]
		return func() bool { return owner.Swap(new(1)) == nil }
	}))
}

func TestIsolateLeavesTheTestsSettingsToAHelpersProcess(t *testing.T) {
	defer func(limit int) { state.Limit = limit }(state.Limit)
	state.Limit = 77
	var seen int
	once(t, simtest.Options{Isolate: true}, func(w *simtest.World) { kit.Go(w, "a", func() { seen = state.Limit }) })
	if seen != 77 {
		t.Errorf("the process saw %d", seen)
	}
}

func TestAWriteBeyondIsolateNamesIsolateAll(t *testing.T) {
	report := once(t, simtest.Options{Isolate: true}, func(w *simtest.World) { kit.Go(w, "a", func() { state.Count() }) })
	if notes := report.NotSimulated; len(notes) != 1 || !strings.Contains(notes[0], "Options.IsolateAll") {
		t.Errorf("got %q", notes)
	}
}

func TestIsolateAllReachesCodeThatAnotherPackageStarts(t *testing.T) {
	var seen []string
	once(t, simtest.Options{IsolateAll: true}, func(w *simtest.World) {
		for _, name := range []string{"a", "b"} {
			kit.Go(w, name, func() {
				seen = append(seen, state.Describe())
				state.Change()
			})
		}
	})
	if len(seen) != 2 || seen[0] != freshState || seen[1] != freshState || state.Describe() != freshState {
		t.Errorf("the processes saw %q, and the test sees %q", seen, state.Describe())
	}
}
