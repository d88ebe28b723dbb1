package simtest

// An ordinary test as a subject.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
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

// startJitter varies testStart, so that a generator which is seeded with the time follows the seed.
// It is too small to let even a millisecond turn.
func startJitter(seed uint64) time.Duration {
	const longest = 100 * time.Microsecond
	return time.Duration(uint64(digest.Sum(0).Numbers(int64(seed))) % uint64(longest))
}

// testRunner is the method that the overlay adds to testing.T.
type testRunner interface {
	SimRun(body func(*testing.T), run hooks.SimTestRun)
}

// ordinaryTest builds the world of a test. Without a body, that runs the test binary.
type ordinaryTest struct {
	runner  testRunner
	body    func(*testing.T)
	setting simos.TestSetting
	// pattern selects the test, unless together names several that run in one process.
	pattern  string
	together []string
	// shuffle is stress.Request.Shuffle, and parallel the value of -test.parallel.
	shuffle  int64
	parallel int
	match    func(pattern, name string) (bool, error)
	facts    *testFacts
	// target and isLast are those of stress.Request.
	target *stress.Target
	isLast bool
	// notesRows is stress.Options.NotesVariants.
	notesRows bool
	// sharesVariables is that of stress.Request.
	sharesVariables bool
}

// testFacts is what the runs of a test have shown, besides their failures.
type testFacts struct {
	// ran says that a test has ended without skipping itself.
	ran atomic.Bool
	// matched says that a test has had the subtests that the pattern selects.
	matched  atomic.Bool
	parallel atomic.Bool
	// skipped is the log of a test that has skipped itself.
	skipped atomic.Pointer[string]
	// skippedNames has the name of each test and subtest that has done so, as a key.
	skippedNames sync.Map
	// rows has the name of each subtest as a key, if ordinaryTest.notesRows is set.
	rows sync.Map
	// measured names a function with which the test has read memory statistics.
	measured atomic.Pointer[string]
	// afterReading has the direct subtests that runs have come to since then, by their full names.
	afterReading sync.Map
}

func (f *testFacts) add(end hooks.SimTestEnd) {
	if end.Skipped {
		f.skipped.Store(&end.Log)
	} else {
		f.ran.Store(true)
	}
	if end.Matched {
		f.matched.Store(true)
	}
	if end.Parallel {
		f.parallel.Store(true)
	}
}

func newOrdinaryTest(t *testing.T, body func(*testing.T), request stress.Request) (*ordinaryTest, error) {
	const cores = 4 // of a simulated process
	if err := needRewriter(); err != nil {
		return nil, fmt.Errorf("%w: Stress: %w", ErrInvalid, err)
	}
	folder, err := os.Getwd()
	env := os.Environ()
	if body == nil { // simrun stress gives each binary a folder of its own, whose name would not replay
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "TMPDIR=") })
		if request.TempDir != "" {
			env = append(env, "TMPDIR="+request.TempDir)
		}
	}
	return &ordinaryTest{
		runner:   any(t).(testRunner),
		body:     body,
		setting:  simos.TestSetting{Args: append([]string{os.Args[0]}, request.Args...), Env: env, Dir: folder, Timeout: testTimeout},
		pattern:  cmp.Or(request.Pattern, worker.AskedPattern()),
		together: request.Together,
		shuffle:  request.Shuffle,
		parallel: cmp.Or(request.Parallel, cores),
		match:    matchName,
		facts:    &testFacts{},
		target:   request.Target,
		isLast:   request.IsLast,

		notesRows:       request.NotesVariants,
		sharesVariables: request.SharesVariables,
	}, err
}

// namePatterns has each *regexp.Regexp that matchName has compiled, by its text.
var namePatterns sync.Map

// matchName is regexp.MatchString with a cache, since each run matches the name of every test.
func matchName(pattern, name string) (bool, error) {
	if known, ok := namePatterns.Load(pattern); ok {
		return known.(*regexp.Regexp).MatchString(name), nil
	}
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return false, err
	}
	namePatterns.Store(pattern, compiled)
	return compiled.MatchString(name), nil
}

// subject returns the subject that runs the test.
func (o *ordinaryTest) subject(options Options) subject {
	options.Limit = testLimit
	s := newSubject(options, o.build)
	s.test = o
	s.usually.Rerun = true // what a test prints belongs in its timeline
	s.start = testStart
	return s
}

// with returns the subject for a variant of its test.
func (s subject) with(variant ordinaryTest) subject {
	s.test = &variant
	s.build = variant.build
	return s
}

// Tests implements runner.SeveralTests.
func (s subject) Tests() []string {
	if s.test == nil {
		return nil
	}
	return s.test.together
}

// WithTests implements runner.SeveralTests.
func (s subject) WithTests(names []string) finding.Subject {
	variant := *s.test
	variant.together = names
	return s.with(variant)
}

func (o *ordinaryTest) focusesOnSpecs() bool {
	return slices.ContainsFunc(o.setting.Args, func(arg string) bool { return strings.HasPrefix(arg, ginkgo.FocusFlag) })
}

// order returns the value of -test.shuffle for a run, or zero.
func (o *ordinaryTest) order(seed uint64) int64 {
	if o.shuffle == stress.AnyOrder {
		return max(1, int64(seed&math.MaxInt64))
	}
	return o.shuffle
}

// testGoesOn reports whether the run of a test continues after a failure, as it does in go test.
// Most runs with a pause fail, and their cleanups after t.Fatal would cost much and show little.
func testGoesOn(v finding.Violation, plan faults.Plan) bool {
	return v.Assertion && !(v.Fatal && stress.Pauses(plan))
}

// followsFromAssertion reports whether a violation is only the consequence of a failed assertion:
// the exit status, or a panic, a hang or the FailNow of synctest.Test after one that is reported.
func (w *World) followsFromAssertion(v finding.Violation) bool {
	endsBubble := v.Bare && strings.HasPrefix(v.Site, "synctest.go:")
	if v.Property == stress.Succeeds || endsBubble {
		return len(w.violations)+len(w.accepted.met) > 0
	}
	return !v.Assertion && slices.ContainsFunc(w.violations, w.mayFailForReal)
}

// mayFailForReal reports false for a check of fixed memory figures, which explains no later
// failure. After a pause, such a statement may have failed for a timeout in it.
func (w *World) mayFailForReal(v finding.Violation) bool {
	checksFigures := false
	if v.Measured != "" && w.paused == 0 {
		simos.Outside(func() { checksFigures = stress.ChecksFigures(v) })
	}
	return !checksFigures
}

func (o *ordinaryTest) build(w *World) {
	plan, setting := faults.Plan{Faults: w.faults}, o.setting
	if w.machine != nil {
		setting.Realistic = true
		setting.Work = w.machine.Work
		setting.Paused = w.paused
	}
	setting.NoPreemption, setting.LoopbackFails = !stress.Preempts(plan), stress.BreaksSockets(plan)
	setting.Failed = func(status int) {
		w.fail(stress.Succeeds, withLastOutput(w, fmt.Sprintf("it exits with status %d", status)))
	}
	setting.Measuring = func(function string) {
		o.facts.measured.Store(&function)
		simos.Outside(func() { worker.NoteMeasuring(function) })
	}
	setting.Control = w.core.Hooks.Control
	setting.Stuck = func(stacks string, deadlock bool) {
		if deadlock {
			w.failInKernel(stress.NoDeadlock, "the test is deadlocked"+stacks)
		} else {
			w.failInKernel(stress.Ends, fmt.Sprintf("the test still runs after %v of virtual time%s", testTimeout, stacks))
		}
	}
	w.target = o.target
	w.testFacts = o.facts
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
		run := hooks.SimTestRun{
			Pattern:  cmp.Or(shell.RunPattern(o.together...), o.pattern),
			Match:    o.match,
			Linger:   int64(linger),
			IsLast:   o.isLast,
			Shuffle:  o.order(w.stores.seed),
			Parallel: o.parallel,
		}
		run.Skipping = func(name string) { o.facts.skippedNames.Store(name, true) }
		run.Naming = o.noteSubtest
		run.Ended = func(end hooks.SimTestEnd) {
			if o.focusesOnSpecs() && ginkgo.RanNoSpec(w.printed()) {
				end.Skipped = true
				end.Log = "it runs no spec"
			}
			o.facts.add(end)
			w.testEnded = true
		}
		o.runner.SimRun(o.body, run)
		return nil
	})
}
