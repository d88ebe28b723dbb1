package simos

// An ordinary test as a process.

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// runsTests are the functions of package testing whose synchronization orders a test's goroutines.
var runsTests = []string{
	"testing.tRunner", "testing.(*T).Run", "testing.(*T).Parallel", "testing.testingSynctestTest",
	"testing.(*testState).", "testing.(*common).runCleanup", "testing.simAwait",
}

// TestSetting describes a process that runs an ordinary test.
type TestSetting struct {
	Args, Env []string
	Dir       string
	// NoPreemption lets each goroutine run until it blocks.
	NoPreemption bool
	// Realistic selects the machine of faults.Machine, in place of the ideal one.
	Realistic bool
	// Work is faults.Machine.Work.
	Work int
	// LoopbackFails makes the connections within the process injection points.
	LoopbackFails bool
	// Timeout is the virtual time after which Stuck is called. A deadlock leaves no goroutine of a
	// test running.
	Timeout time.Duration
	// Paused is the sum of the plan's pauses. It extends Timeout, so that none looks like a hang.
	Paused time.Duration
	Stuck  func(what string, deadlock bool)
	// Failed is called if the process exits with a status other than 0.
	Failed func(status int)
	// Measuring is called when the test reads memory statistics with the named function.
	Measuring func(function string)
	// Changing, if set, gets each path of the machine that the test changes a copy of, or creates.
	Changing func(path string)
	Control  Control
}

// wholeBinary has every package.
var wholeBinary = sync.OnceValue(func() *Image {
	image := &Image{}
	for _, p := range hooks.Runtime.Packages() {
		image.marked, image.steps = append(image.marked, true), append(image.steps, p.Steps...)
		if p.Limit != "" {
			image.limits = append(image.limits, "package "+p.Path+" "+p.Limit)
		}
	}
	return image
})

// ExecTest is Exec for the test binary. The process sees the machine's files, and changes copies.
func (p *Process) ExecTest(s TestSetting) error {
	p.program, p.loopbackFails = true, s.LoopbackFails
	p.state.Test, p.state.Confined, p.state.NoPreemption = true, simdisk.Supported, s.NoPreemption
	p.state.Timeout = int64(s.Timeout)
	p.paused = s.Paused
	if s.Realistic {
		p.useRealisticMachine()
		p.realWork = s.Work
		p.onMeasuring = s.Measuring
		p.endsAtReading = s.Control.EndsAtReading
		p.endsAt = s.Control.EndsAt
		if ignores := s.Control.Ignores; ignores != nil {
			p.state.IgnoresFailure = func() bool { return ignores(Sources(callers()), p.readings) }
		}
		p.state.SeparatesClocks = s.Control.SeparatesClocks
		p.state.ReadingGap = int64(s.Control.ReadingGap)
		p.state.Reseeding = s.Control.Reseed
	}
	p.state.Died = func(death hooks.SimDeath) {
		switch text := fmt.Sprint(death.Panic); {
		case text == hooks.SimSynctestBlocked || text == hooks.SimSynctestLeaks:
			p.exitStuck(s, errors.New("panic: "+text), ", and synctest.Test panics: "+strings.TrimPrefix(text, "deadlock: "))
		case death.Panic != nil || death.Misuse != "" || death.Code == 0:
			p.died(death)
		default:
			p.Exit(fmt.Errorf("exit status %d", death.Code), func() { s.Failed(death.Code) })
		}
	}
	p.state.Panicking = p.testPanic.note
	p.watchTest(s, s.Timeout+s.Paused)
	p.files.WatchMachine(s.Changing)
	if p.files.Confine(); simdisk.Supported {
		if err := os.Chdir(s.Dir); err != nil {
			return err
		}
	}
	p.Boot(wholeBinary(), s.Args, s.Env)
	return nil
}

// watchTest is patient within synctest.Test, where a sleep of days is usual. Its timer belongs to
// the services, so that the test does not count its goroutine.
func (p *Process) watchTest(s TestSetting, timeout time.Duration) {
	const longest = 10 * 365 * 24 * time.Hour
	p.kernel.services.Run(func() {
		time.AfterFunc(timeout, func() {
			if p.state.Dead {
				return
			}
			if p.state.Synctests > 0 && timeout < longest {
				p.watchTest(s, 2*timeout)
				return
			}
			p.exitStuck(s, fmt.Errorf("go test times out after %v", timeout), "")
		})
	})
}

// exitStuck ends a test that does not go on. A reason says that it is known to be deadlocked.
func (p *Process) exitStuck(s TestSetting, err error, reason string) {
	stuck, deadlock := p.stuckInTest()
	what, first := reason+p.describeWaits(stuck), append(stuck, goroutine{})[0]
	p.Exit(err, func() {
		p.reportWait(func(what string) { s.Stuck(what, deadlock || reason != "") }, first, stuck, what)
	})
}

// stuckInTest lists the goroutines that are in the user's code, those of tests first.
func (p *Process) stuckInTest() (stuck []goroutine, deadlock bool) {
	graph := waitGraph{&p.state, hooks.Runtime.Blocked(&p.state, true), time.Now().UnixNano()}
	slices.Reverse(graph.goroutines) // oldest first
	var others []goroutine
	deadlock = true
	for _, g := range graph.goroutines {
		ofTest := slices.ContainsFunc(framesOf(g.Stack), func(f runtime.Frame) bool { return f.Function == "testing.tRunner" })
		deadlock = deadlock && (!ofTest || graph.stuck(g))
		switch {
		case callSite(g.Stack) == unknownLine || waitsForSubtest(g):
		case ofTest:
			stuck = append(stuck, g)
		case !slices.ContainsFunc(others, func(other goroutine) bool { return slices.Equal(other.Stack, g.Stack) }):
			others = append(others, g)
		}
	}
	return append(stuck, others...), deadlock
}

// waitsForSubtest includes a parent of parallel tests, which waits after its function has returned.
func waitsForSubtest(g goroutine) bool {
	frames := framesOf(g.Stack)
	i := slices.IndexFunc(frames, func(f runtime.Frame) bool { return !strings.HasPrefix(f.Function, "runtime.") })
	return i >= 0 && hasPrefix(frames[i].Function, runsTests)
}

// InTest reports whether the caller belongs to a process of ExecTest, also one that another copy of
// the harness has started.
func InTest() bool {
	return Available() && hooks.Runtime.Current() != nil && hooks.Runtime.Current().Test
}
