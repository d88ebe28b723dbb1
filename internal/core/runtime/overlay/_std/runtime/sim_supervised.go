package runtime

// What a supervised worker needs: the names of its tests, and the report of its fatal error.

import "unsafe"

var (
	simCrashFD  uintptr // 0 without a supervisor
	simCrashing bool    // a fatal error is being printed
	simTestEnds func(name string, failed bool)
)

func simSupervise(crashFD uintptr, testEnds func(name string, failed bool)) {
	simCrashFD, simTestEnds = crashFD, testEnds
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
