package testing

// Running an ordinary test inside a simulation. The harness also compiles without this file, so it
// reaches it through methods.

import (
	"context"
	"flag"
	"os"
	"runtime"
	"strings"
	"time"
)

// SimWrap, if set, runs in place of each test, and TestMain runs only in simulations. The harness
// of simrun stress sets it.
var SimWrap func(t *T)

// simOuterFlags are the flags of the real test binary.
var simOuterFlags *flag.FlagSet

func init() { simOuterFlags = flag.CommandLine }

func simInTest() bool { return runtime.SimInTest() }

func simRefuse(what string) {
	if simInTest() {
		runtime.SimMisuse(what + ", which measures the real machine")
	}
}

// simAwait waits for the function of synctest.Test. It looks for a deadlock only after a long wait,
// since the function may also wait for a socket or a goroutine outside its bubble.
func simAwait(ended chan bool) bool {
	for patience := time.Hour; simInTest(); patience *= 2 {
		select {
		case ok := <-ended:
			return ok
		case <-time.After(patience):
			runtime.SimCheckSynctest(ended)
		}
	}
	return <-ended
}

// simWrapAll passes examples off as tests, so that the harness can list them.
func simWrapAll(deps testDeps, tests []InternalTest, examples []InternalExample) {
	var wrapped []InternalTest
	for _, test := range tests {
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
		simRunTests([]InternalTest{{t.name, body}})
		return
	}
	runtime.SimMain()
}

func simStart(tests []InternalTest) *M { return &M{tests: tests} }

func (m *M) simRun() int {
	if !flag.Parsed() {
		flag.Parse()
	}
	if !simRunTests(m.tests) {
		m.exitCode = 1
	}
	return m.exitCode
}

// simRunTests is runTests without the state that all runs would share.
func simRunTests(tests []InternalTest) (passed bool) {
	const parallel = 4 // as many as the process has cores
	run, pattern := runtime.SimCurrent().Locals["testing"].(*runtime.SimTestRun), *match
	if run.Pattern != "" {
		pattern = run.Pattern
	}
	var log strings.Builder
	ctx, cancel := context.WithCancel(context.Background())
	root := &T{
		common: common{signal: make(chan bool, 1), barrier: make(chan bool), w: &log, ctx: ctx, cancelCtx: cancel},
		tstate: newTestState(parallel, newMatcher(run.Match, pattern, "-test.run", *skip)),
	}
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
		run.Ended(t.isParallel, t.skipped, strings.TrimSpace(string(t.output)))
	}
	if len(ran) > 0 && !ran[0].skipped && ran[len(ran)-1].name != tests[len(tests)-1].Name {
		time.Sleep(time.Duration(run.Linger))
	}
	return !root.Failed()
}
