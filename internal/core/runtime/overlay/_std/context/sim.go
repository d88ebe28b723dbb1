package context

import "runtime"

// simBind makes a function of AfterFunc run in the process that registered it, whoever cancels.
func simBind(f func()) func() {
	if !runtime.SimOn() {
		return f
	}
	process := runtime.SimCurrent()
	return func() {
		runtime.SimEnter(process)
		f()
	}
}
