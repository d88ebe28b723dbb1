package testing

// Running an ordinary test inside a simulation. The harness also compiles without this file, so it
// reaches it through methods.

import (
	"context"
	"flag"
	"io"
	"math/rand"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// SimWrap, if set, runs in place of each test, and TestMain runs only in simulations. The harness
// of simrun stress sets it.
var SimWrap func(t *T)

// simOuterFlags are the flags of the real test binary.
var simOuterFlags *flag.FlagSet

func init() { simOuterFlags = flag.CommandLine }

// simRootKey is the key of a simulated process's root test in its locals.
const simRootKey = "testing.root"

func simInTest() bool { return runtime.SimInTest() }

func simRefuse(what string) {
	if simInTest() {
		runtime.SimMisuse(what + ", which measures the real machine")
	}
}

// simAllocsPerRun makes the calls of AllocsPerRun, and counts nothing.
func simAllocsPerRun(runs int, f func()) float64 {
	if !runtime.SimMeasuring("testing.AllocsPerRun") { // as under a plan that an old release has kept
		simRefuse("testing.AllocsPerRun")
	}
	runtime.SimOverrideProcs(1)
	defer runtime.SimOverrideProcs(-1)
	for range 1 + runs {
		f()
	}
	return 0
}

// simFail records a failure that the simulation takes, since the test may go on after it.
// The real test that has started the simulation stays as it is.
func (c *common) simFail(fatal bool) {
	root := c
	for root.parent != nil {
		root = root.parent
	}
	if root != runtime.SimCurrent().Locals[simRootKey] {
		return
	}
	for test := c; test != nil; test = test.parent {
		test.mu.Lock()
		test.failed = true
		if test == c && fatal {
			test.finished = true
		}
		test.mu.Unlock()
	}
}

func (t *T) simBegins() {
	runtime.SimTestBegins(t.name)
	if t.parent == nil && simInTest() {
		runtime.SimCurrent().TestRoots++
	}
}

func (c *common) simSkipping() {
	if !simInTest() {
		return
	}
	if run, ok := runtime.SimCurrent().Locals["testing"].(*runtime.SimTestRun); ok {
		run.Skipping(c.name)
	}
}

func simNaming(subtest string) {
	if !simInTest() {
		return
	}
	if run, ok := runtime.SimCurrent().Locals["testing"].(*runtime.SimTestRun); ok && run.Naming != nil {
		run.Naming(subtest)
	}
}

// simIsTooLate reports whether go test panics if the test logs now.
func (c *common) simIsTooLate() bool {
	return simInTest() && runtime.SimCurrent().Realistic && c.destination() == nil
}

// simWriter passes what a test writes to its Output to the simulation, as simReport does for Log.
type simWriter struct {
	test *common
	real io.Writer
}

func (c *common) simOutput(real io.Writer) io.Writer {
	if !simInTest() {
		return real
	}
	return simWriter{c, real}
}

func (w simWriter) Write(text []byte) (int, error) {
	call := runtime.SimTestCall{Message: string(text), Test: w.test.name}
	if w.test.simulated() && w.test.destination() != nil && runtime.SimReport(call) {
		return len(text), nil
	}
	return w.real.Write(text)
}

// simAwait waits for the function of synctest.Test. It looks for a deadlock only after a long wait,
// since the function may also wait for a socket or a goroutine outside its bubble.
func simAwait(ended chan bool) bool {
	for patience := time.Hour; simInTest(); patience *= 2 {
		p := runtime.SimCurrent()
		until := p.SynctestUntil
		timeout := time.After(patience)
		p.SynctestUntil = until // this timer is none of the bubble's
		select {
		case ok := <-ended:
			return ok
		case <-timeout:
			runtime.SimCheckSynctest(ended)
		}
	}
	return <-ended
}

// simWrapAll passes fuzz tests and examples off as tests, so that the harness can list them.
func simWrapAll(deps testDeps, tests []InternalTest, fuzzTests []InternalFuzzTarget, examples []InternalExample) {
	var wrapped []InternalTest
	for _, test := range tests {
		wrapped = append(wrapped, InternalTest{test.Name, SimWrap})
	}
	for _, test := range fuzzTests {
		wrapped = append(wrapped, InternalTest{test.Name, SimWrap})
	}
	for _, example := range examples {
		wrapped = append(wrapped, InternalTest{example.Name, SimWrap})
	}
	SimWrap = nil
	os.Exit(MainStart(deps, wrapped, nil, nil, nil).Run())
}

// SimRun runs body as a test with t's name, in the calling process. With a nil body it runs the
// test binary from its main function, and does not return.
func (t *T) SimRun(body func(*T), run runtime.SimTestRun) {
	simOuterFlags.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "test.") {
			flag.Var(f.Value, f.Name, f.Usage)
		}
	})
	runtime.SimCurrent().Locals["testing"] = &run
	if body != nil {
		_ = flag.CommandLine.Parse(nil) // there is nothing to reject
		simRunTests([]InternalTest{{t.name, body}}, false)
		return
	}
	runtime.SimMain()
}

func simStart(tests []InternalTest) *M { return &M{tests: tests} }

func (m *M) simRun() int {
	if !flag.Parsed() {
		flag.Parse()
	}
	if !simRunTests(m.tests, true) {
		m.exitCode = 1
	}
	return m.exitCode
}

// simRunTests is runTests without the state that all runs would share. isAll says that the
// tests are all that the binary has.
func simRunTests(tests []InternalTest, isAll bool) (passed bool) {
	// exitTime is about how long a real binary takes from the end of its last test to its exit.
	const exitTime = 100 * time.Microsecond
	p := runtime.SimCurrent()
	run, pattern := runtime.SimCurrent().Locals["testing"].(*runtime.SimTestRun), *match
	if run.Pattern != "" {
		pattern = run.Pattern
	}
	if run.Shuffle != 0 {
		tests = slices.Clone(tests)
		rand.New(rand.NewSource(run.Shuffle)).Shuffle(len(tests), func(i, k int) {
			tests[i], tests[k] = tests[k], tests[i]
		})
	}
	var log strings.Builder
	ctx, cancel := context.WithCancel(context.Background())
	root := &T{
		common: common{signal: make(chan bool, 1), barrier: make(chan bool), w: &log, ctx: ctx, cancelCtx: cancel},
		tstate: newTestState(run.Parallel, newMatcher(run.Match, pattern, "-test.run", *skip)),
	}
	p.Locals[simRootKey] = &root.common
	if p.Realistic && p.Timeout > 0 {
		root.tstate.deadline = time.Now().Add(time.Duration(p.Timeout))
	}
	p.RunningTests = true
	var ran []*T
	tRunner(root, func(root *T) {
		for _, test := range tests {
			root.Run(test.Name, func(t *T) {
				ran = append(ran, t)
				test.F(t)
			})
		}
	})
	for _, t := range ran {
		log := strings.TrimSpace(string(t.output))
		run.Ended(runtime.SimTestEnd{Parallel: t.isParallel, Skipped: t.skipped, Matched: t.ran, Log: log})
	}
	switch {
	case len(ran) == 0 || ran[0].skipped:
	case ran[len(ran)-1].name != tests[len(tests)-1].Name:
		linger := time.Duration(run.Linger)
		if p.Realistic && isAll && run.IsLast {
			time.Sleep(exitTime) // the root is done, so a test that logs now panics
			linger -= exitTime
		}
		root.done = !p.Realistic // while a later test runs, the root takes what an earlier one logs
		time.Sleep(linger)
		root.done = true
	case p.Realistic && isAll:
		time.Sleep(exitTime)
	}
	p.RunningTests = false
	return !root.Failed()
}
