package testing

import "runtime"

func init() { runtime.SimTestBinary = Testing() }

// simulated reports whether a simulation calls a test. A T without a name is a mock.
func (c *common) simulated() bool { return c.name != "" && runtime.SimOn() }

// simReport offers a call of Log, Error, Fatal or their kin to the simulation, and reports whether
// it was taken.
func (c *common) simReport(message string, failed, fatal bool) bool {
	const skip = 3 // callSite, simReport, and the exported method
	if !failed && c.simIsTooLate() {
		return false
	}
	if failed && simInTest() {
		if ignores := runtime.SimCurrent().IgnoresFailure; ignores != nil && ignores() {
			return true
		}
		c.simFail(fatal)
	}
	owner := c
	if c.isSynctest {
		owner = c.parent // it has the functions that have called Helper
	}
	return runtime.SimReport(runtime.SimTestCall{Site: owner.callSite(skip), Message: message, Test: c.name, Failed: failed, Fatal: fatal})
}

// simInProgram reports whether the caller belongs to a program, which must behave as it is shipped.
func simInProgram() bool {
	p := runtime.SimCurrent()
	return p != nil && p.Program
}
