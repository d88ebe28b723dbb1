package simtest

// An ordinary test as a subject.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// testTimeout is that of go test, in virtual time.
	testTimeout = 10 * time.Minute
	// linger is for how long the goroutines that a test leaves go on, as they do in the next test.
	linger = 100 * time.Millisecond
	// testLimit is never reached: the process watches its own time, and allows synctest years.
	testLimit = 100 * 365 * 24 * time.Hour
)

// testStart is an unremarkable instant. Tests of schedulers assume that no year, day or minute is
// just beginning.
var testStart = time.Date(2026, 2, 11, 10, 17, 23, 456e6, time.UTC)

// testRunner is the method that the overlay adds to testing.T.
type testRunner interface {
	SimRun(body func(*testing.T), run hooks.SimTestRun)
}

// ordinaryTest builds the world of a test. Without a body, that runs the test binary.
type ordinaryTest struct {
	runner   testRunner
	body     func(*testing.T)
	setting  simos.TestSetting
	run      hooks.SimTestRun
	skipped  atomic.Pointer[string]
	parallel atomic.Bool
}

func newOrdinaryTest(t *testing.T, body func(*testing.T), request stress.Request) (*ordinaryTest, error) {
	if err := needRewriter(); err != nil {
		return nil, fmt.Errorf("%w: Stress: %w", ErrInvalid, err)
	}
	folder, err := os.Getwd()
	setting := simos.TestSetting{Args: append([]string{os.Args[0]}, request.Args...), Env: os.Environ(), Dir: folder, Timeout: testTimeout}
	o := &ordinaryTest{runner: any(t).(testRunner), body: body, setting: setting}
	o.run = hooks.SimTestRun{Pattern: cmp.Or(shell.RunPattern(request.Together...), worker.AskedPattern()), Match: regexp.MatchString, Linger: int64(linger)}
	o.run.Parallel = 4
	o.run.Ended = func(end hooks.SimTestEnd) {
		o.parallel.Store(end.Parallel)
		if end.Skipped {
			o.skipped.Store(&end.Log)
		}
	}
	return o, err
}

// subtests lists those of a top-level test, by a run in which none matches.
func (o *ordinaryTest) subtests(s subject, test string) (names []string) {
	const none = "^no subtest$"
	listing := &ordinaryTest{runner: o.runner, setting: o.setting, run: o.run}
	listing.run.Pattern, listing.run.Ended = shell.RunPattern(test)+"/"+none, func(hooks.SimTestEnd) {}
	listing.run.Match = func(pattern, name string) (bool, error) {
		if !strings.HasPrefix(pattern, "^no") {
			return regexp.MatchString(pattern, name)
		} else if name != "non-empty" { // package testing tries each pattern on that
			names = append(names, test+"/"+name)
		}
		return false, nil
	}
	s.build = listing.build
	_, _ = s.Run(faults.Plan{Goroutines: &faults.Interleaving{}}, 1, world.Hooks{}) // then it has listed fewer
	return slices.Compact(names)
}

func (o *ordinaryTest) build(w *World) {
	plan, setting := faults.Plan{Faults: w.faults}, o.setting
	setting.Realistic = w.machine != nil
	setting.NoPreemption, setting.LoopbackFails = !stress.Preempts(plan), stress.BreaksSockets(plan)
	setting.Failed = func(status int) {
		w.fail(stress.Succeeds, withLastOutput(w, fmt.Sprintf("it exits with status %d", status)))
	}
	setting.Stuck = func(stacks string, deadlock bool) {
		if deadlock {
			w.failInKernel(stress.NoDeadlock, "the test is deadlocked"+stacks)
		} else {
			w.failInKernel(stress.Ends, fmt.Sprintf("the test still runs after %v of virtual time%s", testTimeout, stacks))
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
		run := o.run
		run.Ended = func(end hooks.SimTestEnd) {
			o.run.Ended(end)
			w.testEnded = true
		}
		o.runner.SimRun(o.body, run)
		return nil
	})
}
