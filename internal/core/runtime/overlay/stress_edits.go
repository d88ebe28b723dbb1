package overlay

// stressEdits let an ordinary test run as a process. The code that they call is in
// _std/runtime/sim_stress.go and sim_clocks.go, and in _std/testing/sim_stress.go.
func stressEdits() map[string][]edit {
	const work = "simstress.SimWork(simsys.GetCallerPC())"
	return map[string][]edit{
		// SimWork may have moved the clock past a timer.
		"runtime/synctest.go": {replace("if next < bubble.now {", "if bubble.sim.on { next = max(next, bubble.now) }; §")},
		// Leak checks read the stacks of all goroutines, and must not see those of the harness.
		"runtime/traceback.go": {
			prologue("tracebackothers", "if p := me.sim.process; p != nil && p.Test "+
				"{ tracebacksomeothers(me, func(gp *g) bool { return gp.sim.process == p }); return }"),
		},
		"runtime/mprof.go": {
			replace("return goroutineProfileWithLabelsConcurrent(p, labels)",
				"if SimInTest() { return goroutineProfileWithLabelsSync(p, labels) }; §"),
			replace("if isSystemGoroutine(gp1, false) {\n\t\t\treturn false", "if gp1.sim.process != gp.sim.process { return false }; §"),
		},
		"runtime/panic.go": {prologue("gopanic", "simPanicking(e)")},
		"runtime/time.go":  {prologue("(t *timer) unlockAndRun", "if t.simPostpone(bubble) { return }")},
		"net/dial.go": {
			prologue("(d *Dialer) DialContext",
				"if trace := simTraceOf(ctx); trace != nil { return d.simTracedDial(ctx, trace, network, address) }"),
		},
		"time/time.go": {
			imports("simstress", "runtime"), importSys,
			prologue("Now", work), prologue("Since", work), prologue("Until", "simstress.SimNoteReading()"),
		},
		"testing/testing.go": {
			replace("registerCover(deps.InitRuntimeCoverage())", "if simInTest() { return simStart(tests) }; "+
				"if SimWrap != nil { simWrapAll(deps, tests, fuzzTargets, examples) }; §"),
			prologue("tRunner", "t.simBegins()"),
			replace("match.fullName(&t.common, name)", "§; simNaming(testName)"),
			prologue("(c *common) SkipNow", "c.simSkipping()"),
			prologue("(t *T) report", "if t.level == 1 { defer runtime.SimTestEnds(t.name, t.Failed()) }"),
			// Its call of Fail would end the run as a failed assertion, and hide the panic.
			replace("doPanic := func(err any) {", "§ if simInTest() { didPanic = true; panic(err) };"),
			replace("if !<-t2.signal {", "if !simAwait(t2.signal) {"),
			{`(?s)(\nfunc \(c \*common\) Output\(.*?return )n\.o`, "${1}c.simOutput(n.o)", 1},
			prologue("(m *M) Run", "if simInTest() { return m.simRun() }"),
		},
		"testing/allocs.go":    {prologue("AllocsPerRun", "if simInTest() { return simAllocsPerRun(runs, f) }")},
		"testing/benchmark.go": {prologue("Benchmark", `simRefuse("testing.Benchmark")`)},
		"testing/synctest/synctest.go": {
			importRuntime,
			replace("synctest.Run(func() {", "simRun(t, func() {"),
			// A process waits for its own goroutines. The harness waits for those of the bubble.
			prologue("Wait", "if simrt.SimCurrent() != nil { simrt.SimSettle(); return }"),
		},
	}
}

// machineEdits serve the realistic machine. The code that they call is in
// _std/runtime/sim_machine.go and sim_choices.go.
func machineEdits() map[string][]edit {
	return map[string][]edit{
		"runtime/synctest.go": {replace("if next == 0 {", "next = bubble.simWakeTime(next); §")},
		"runtime/select.go":   {replace("pollorder = pollorder[:norder]", "§; simChooseCase(scases, pollorder, nsends)")},
		"sync/waitgroup.go":   {replace("Go(f func()) { simrt.SimPreempt", "§Go")},
		"sync/map.go":         {prologue("(m *Map) Range", "simrt.SimRanging()")},
		"math/rand/rand.go":   {{`globalRandGenerator\.`, "simGenerator().", anyTimes}},
		"math/rand/rng.go":    {prologue("(rng *rngSource) Seed", "simrt.SimSeeding(uint64(seed)); seed = int64(simrt.SimReseed(uint64(seed)))")},
		"math/rand/v2/pcg.go": {
			importRuntime,
			prologue("NewPCG", "simrt.SimSeeding(seed1 | seed2); seed1, seed2 = simrt.SimReseed(seed1), simrt.SimReseed(seed2)"),
		},
	}
}

// switchEdits serve listed switches, and the supervisor. The code that they call is in
// _std/runtime/sim_switch.go and sim_supervised.go.
func switchEdits() map[string][]edit {
	return map[string][]edit{
		"runtime/proc.go": {prologue("newproc", "simVisit(sys.GetCallerPC(), SimGoStatement, SimMessages)")},
		"runtime/time.go": {
			replace("type timer struct {", "§ sim simTimerState;"),
			prologue("timeSleep", "simVisit(sys.GetCallerPC(), SimSleep, SimMessages)"),
			replace("gp.sleepWhen = when", "§; simSetSleep(t)"),
			replace("t.modify(when, period, f, arg, 0)", "simMakeTimer(&t.timer); simSetTimer(&t.timer, when); §"),
			prologue("resetTimer", "simSetTimer(&t.timer, when)"),
			replace("bubble.changegstatus(gp, _Gdead, _Grunning)", "simFireTimer(gp, t); §"),
		},
		"runtime/panic.go": {
			prologue("throw", "simCrashing = true"), prologue("fatal", "simCrashing = true"),
			replace("exit(4)", "simCrashed(); §"), // printing the stacks has failed twice
		},
		// Both a throw and a fatal signal end their report with this function.
		"runtime/debuglog.go": {prologue("printDebugLog", "simCrashed()")},
		"runtime/mbitmap.go":  {prologue("badPointer", "simCrashing = true")}, // it dumps memory first
		"runtime/runtime.go":  {prologue("writeErrData", "if simDivert(data, n) { return }")},
	}
}
