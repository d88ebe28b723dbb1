package stress

// An ordinary test, as the process of a simulation runs it.

import (
	"cmp"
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
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// testTimeout is that of go test, in virtual time.
	testTimeout = 10 * time.Minute
	// linger is for how long the goroutines that a test leaves go on, as they do in the next test.
	linger = 100 * time.Millisecond
)

// testRunner is the method that the overlay adds to testing.T.
type testRunner interface {
	SimRun(body func(*testing.T), run hooks.SimTestRun)
}

// Test is what each run of an ordinary test runs. Without a body, that is the test binary. A copy
// with other fields is a variant of the test.
type Test struct {
	runner  testRunner
	body    func(*testing.T)
	setting simos.TestSetting
	folders folders
	// pattern selects the test, unless together names several that run in one process.
	pattern  string
	together []string
	// shuffle is Request.Shuffle, and parallel the value of -test.parallel.
	shuffle  int64
	parallel int
	match    func(pattern, name string) (bool, error)
	facts    *testFacts
	// target and isLast are those of Request.
	target *Target
	isLast bool
	// notesRows is Options.NotesVariants.
	notesRows bool
	// sharesVariables is that of Request.
	sharesVariables bool
	// refusesReading makes a run that reads memory statistics an error. haltsAtReading also sets
	// simos.Control.EndsAtReading.
	refusesReading, haltsAtReading bool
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
	// rows has the name of each subtest as a key, if Test.notesRows is set.
	rows sync.Map
	// measured names a function with which the test has read memory statistics.
	measured atomic.Pointer[string]
	// wroteOutside is a path of the machine that a run has changed outside the test's folders.
	wroteOutside atomic.Pointer[string]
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

func newTest(t *testing.T, body func(*testing.T), request Request) (*Test, error) {
	const cores = 4 // of a simulated process
	folder, err := os.Getwd()
	env := os.Environ()
	if body == nil { // simrun stress gives each binary a folder of its own, whose name would not replay
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "TMPDIR=") })
		if request.TempDir != "" {
			env = append(env, "TMPDIR="+request.TempDir)
		}
	}
	return &Test{
		runner:   any(t).(testRunner),
		body:     body,
		setting:  simos.TestSetting{Args: append([]string{os.Args[0]}, request.Args...), Env: env, Dir: folder, Timeout: testTimeout},
		folders:  foldersOf(folder, request.TempDir),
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

func (t *Test) focusesOnSpecs() bool {
	return slices.ContainsFunc(t.setting.Args, func(arg string) bool { return strings.HasPrefix(arg, ginkgo.FocusFlag) })
}

// order returns the value of -test.shuffle for a run, or zero.
func (t *Test) order(seed uint64) int64 {
	if t.shuffle == AnyOrder {
		return max(1, int64(seed&math.MaxInt64))
	}
	return t.shuffle
}

// GoesOn reports whether the run of a test continues after a failure, as it does in go test.
// Most runs with a pause fail, and their cleanups after t.Fatal would cost much and show little.
func GoesOn(v finding.Violation, plan faults.Plan) bool {
	return v.Assertion && !(v.Fatal && Pauses(plan))
}

// Target returns the failure that the search is aimed at, or nil.
func (t *Test) Target() *Target { return t.target }

// Together returns the tests that run in one process, or nil.
func (t *Test) Together() []string { return t.together }

// WithTogether returns the variant that runs other tests in one process.
func (t Test) WithTogether(names []string) Test {
	t.together = names
	return t
}

// Measured returns a function with which some run has read memory statistics, or "".
func (t *Test) Measured() string {
	if function := t.facts.measured.Load(); function != nil {
		return *function
	}
	return ""
}

func (t *Test) wroteOutside() string {
	if path := t.facts.wroteOutside.Load(); path != nil {
		return *path
	}
	return ""
}

// Setting returns that of the test's process in one run. fail is called if the test does not end.
func (t *Test) Setting(plan faults.Plan, fail func(invariant, what string)) simos.TestSetting {
	setting := t.setting
	setting.NoPreemption = !Preempts(plan)
	setting.LoopbackFails = BreaksSockets(plan)
	setting.Measuring = func(function string) {
		t.facts.measured.Store(&function)
		simos.Outside(func() { worker.NoteMeasuring(function) })
	}
	setting.Changing = func(path string) {
		if t.facts.wroteOutside.Load() == nil && t.folders.isOutside(path) {
			t.facts.wroteOutside.Store(&path)
		}
	}
	setting.Stuck = func(stacks string, deadlock bool) {
		if deadlock {
			fail(NoDeadlock, "the test is deadlocked"+stacks)
		} else {
			fail(Ends, fmt.Sprintf("the test still runs after %v of virtual time%s", testTimeout, stacks))
		}
	}
	return setting
}

// Run runs the test in the current simulated process. printed returns its output so far, and ended
// is called when the test has ended.
func (t *Test) Run(seed uint64, printed func() string, ended func()) {
	run := hooks.SimTestRun{
		Pattern:  cmp.Or(shell.RunPattern(t.together...), t.pattern),
		Match:    t.match,
		Linger:   int64(linger),
		IsLast:   t.isLast,
		Shuffle:  t.order(seed),
		Parallel: t.parallel,
	}
	run.Skipping = func(name string) { t.facts.skippedNames.Store(name, true) }
	run.Naming = t.noteSubtest
	run.Ended = func(end hooks.SimTestEnd) {
		if t.focusesOnSpecs() && ginkgo.RanNoSpec(printed()) {
			end.Skipped = true
			end.Log = "it runs no spec"
		}
		t.facts.add(end)
		ended()
	}
	t.runner.SimRun(t.body, run)
}
