package testing

// Running an ordinary test inside a simulation. The harness also compiles without this file, so it
// reaches it through methods.

import (
	"context"
	"flag"
	"os"
	"runtime"
	"strings"
)

// SimWrap, if set, runs in place of each test, and TestMain runs only in simulations. The harness
// of simrun stress sets it.
var SimWrap func(t *T)

// simTest is the test that a process is to run, and what became of it.
type simTest struct {
	outer   *T
	match   func(pattern, name string) (bool, error)
	skipped func(why string)
}

// simOuterFlags are the flags of the real test binary.
var simOuterFlags *flag.FlagSet

func init() { simOuterFlags = flag.CommandLine }

func simInTest() bool { return runtime.SimInTest() }

func simRefuse(what string) {
	if simInTest() {
		runtime.SimMisuse(what + ", which measures the real machine")
	}
}

func simWrapAll(deps testDeps, tests []InternalTest) {
	wrapped := make([]InternalTest, len(tests))
	for i, test := range tests {
		wrapped[i] = InternalTest{test.Name, SimWrap}
	}
	SimWrap = nil
	os.Exit(MainStart(deps, wrapped, nil, nil, nil).Run())
}

// SimRun runs body as a test with t's name, in the calling process. With a nil body it runs the
// test binary from its main function, with that test alone, and does not return.
func (t *T) SimRun(body func(*T), match func(pattern, name string) (bool, error), skipped func(why string)) {
	test := &simTest{t, match, skipped}
	simOuterFlags.VisitAll(func(f *flag.Flag) {
		if strings.HasPrefix(f.Name, "test.") {
			flag.Var(f.Value, f.Name, f.Usage)
		}
	})
	if body != nil {
		_ = flag.CommandLine.Parse(nil) // there is nothing to reject
		test.run(body)
		return
	}
	runtime.SimCurrent().Locals["testing"] = test
	runtime.SimMain()
}

func simStart(tests []InternalTest) *M { return &M{tests: tests} }

func (m *M) simRun() int {
	if !flag.Parsed() {
		flag.Parse()
	}
	wanted := runtime.SimCurrent().Locals["testing"].(*simTest)
	for _, test := range m.tests {
		if test.Name == wanted.outer.name && !wanted.run(test.F) {
			m.exitCode = 1
		}
	}
	return m.exitCode
}

// run is runTests for one test, without the state that all runs would share.
func (s *simTest) run(body func(*T)) (passed bool) {
	const parallel = 4 // as many as the process has cores
	var log strings.Builder
	ctx, cancel := context.WithCancel(context.Background())
	root := &T{
		common: common{signal: make(chan bool, 1), barrier: make(chan bool), w: &log, ctx: ctx, cancelCtx: cancel},
		tstate: newTestState(parallel, newMatcher(s.match, *match, "-test.run", *skip)),
	}
	var inner *T
	tRunner(root, func(root *T) {
		root.Run(s.outer.name, func(t *T) {
			inner = t
			body(t)
		})
	})
	if inner != nil && inner.skipped {
		s.skipped(strings.TrimSpace(string(inner.output)))
	}
	return !root.Failed()
}
