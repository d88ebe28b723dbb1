package runtime

// What a supervised worker needs: the names of its tests, and the report of its fatal error.

import (
	"internal/runtime/exithook"
	"unsafe"
)

var (
	simCrashFD    uintptr // 0 without a supervisor
	simCrashing   bool    // a fatal error is being printed
	simAfterCrash func()
	simTestEnds   func(name string, failed bool)
)

func simOnCrash(report uintptr, after func()) {
	simAfterCrash = after
	simCrashFD = report
}

func simOnTestEnd(ended func(name string, failed bool)) { simTestEnds = ended }

func simAtExit(f func()) { exithook.Add(exithook.Hook{F: f, RunOnFailure: true}) }

// simCrashed is called when the report of a crash is complete, just before the process exits.
func simCrashed() {
	if !simCrashing || simAfterCrash == nil {
		return
	}
	if prof.hz.Load() != 0 {
		setProcessCPUProfiler(0) // the timer would outlive an exec, and its signal kill the new program
	}
	simAfterCrash()
}

// simDivert writes the report of a fatal error to the supervisor, which decides what to show.
//
//go:nosplit
func simDivert(data *byte, n int32) bool {
	if !simCrashing || simCrashFD == 0 {
		return false
	}
	write(simCrashFD, unsafe.Pointer(data), n)
	return true
}

// SimTestBegins names the test of the calling goroutine. In a simulation its children inherit that.
func SimTestBegins(name string) {
	s := &getg().sim
	s.test = name
	if s.process == nil || !s.process.Realistic || name == "" || s.synctest != nil {
		return
	}
	// A test's goroutines are named after the test, so a plan holds whichever other tests run.
	s.lineage = uint64(len(name))
	for i := range len(name) {
		s.lineage = simMix(s.lineage, uint64(name[i]))
	}
}

// SimTestEnds is called when the result of a top-level test has been printed.
func SimTestEnds(name string, failed bool) {
	if simTestEnds != nil && !SimOn() {
		simTestEnds(name, failed)
	}
}
