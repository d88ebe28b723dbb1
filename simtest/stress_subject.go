package simtest

// An ordinary test as a subject.

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// testTimeout is that of go test, in virtual time.
	testTimeout = 10 * time.Minute
	// testLimit is never reached: the process watches its own time, and allows synctest years.
	testLimit = 100 * 365 * 24 * time.Hour
)

// testStart is an unremarkable instant. Tests of schedulers assume that no year, day or minute is
// just beginning.
var testStart = time.Date(2026, 2, 11, 10, 17, 23, 456e6, time.UTC)

// testRunner is the method that the overlay adds to testing.T.
type testRunner interface {
	SimRun(body func(*testing.T), match func(pattern, name string) (bool, error), skipped func(why string))
}

// ordinaryTest builds the world of a test. Without a body, that runs the test binary.
type ordinaryTest struct {
	runner  testRunner
	body    func(*testing.T)
	setting simos.TestSetting
	skipped atomic.Pointer[string]
}

func newOrdinaryTest(t *testing.T, body func(*testing.T), args []string) (*ordinaryTest, error) {
	if err := needRewriter(); err != nil {
		return nil, fmt.Errorf("%w: Stress: %w", ErrInvalid, err)
	}
	folder, err := os.Getwd()
	setting := simos.TestSetting{Args: append([]string{os.Args[0]}, args...), Env: os.Environ(), Dir: folder, Timeout: testTimeout}
	return &ordinaryTest{runner: any(t).(testRunner), body: body, setting: setting}, err
}

func (o *ordinaryTest) build(w *World) {
	plan, setting := faults.Plan{Faults: w.faults}, o.setting
	setting.NoPreemption, setting.LoopbackFails = !stress.Preempts(plan), stress.BreaksSockets(plan)
	setting.Failed = func(status int) { w.fail(stress.Succeeds, fmt.Sprintf("it exits with status %d", status)) }
	setting.Stuck = func(stacks string, deadlock bool) {
		if deadlock {
			w.fail(stress.NoDeadlock, "the test is deadlocked"+stacks)
		} else {
			w.fail(stress.Ends, fmt.Sprintf("the test still runs after %v of virtual time%s", testTimeout, stacks))
		}
	}
	w.core.ServePromptly()
	w.Go(stress.Process, func(context.Context, *Process) error {
		if stress.InjectsErrors(plan) { // the test goes on to its cleanups, where error paths often end
			hooks.Runtime.OnTest(func(call hooks.SimTestCall) bool {
				if call.Message != "" {
					simos.Current().Print(call.Site + call.Message)
				}
				return false
			})
		}
		if err := simos.Current().ExecTest(setting); err != nil {
			w.misuse = fmt.Errorf("%w: %w", ErrInvalid, err)
			return nil
		}
		o.runner.SimRun(o.body, regexp.MatchString, func(why string) { o.skipped.Store(&why) })
		return nil
	})
}
