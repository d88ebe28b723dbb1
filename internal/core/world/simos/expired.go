package simos

// The timers that a pause has outlasted. They show whether a failure needs a slow machine.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Timer is a sleep, deadline or ticker that was pending during a pause, and then expired.
type Timer struct {
	// Source is the line that has set the timer.
	Source
	// OfTest says that a test or its helper has set the timer, as for the deadline of a context.
	OfTest bool `json:",omitempty"`
	// ForTest also holds if the code has set it in a call from a test.
	ForTest bool `json:",omitempty"`
	// InPause says that this or another timer has expired before the pause ended.
	InPause bool `json:",omitempty"`
}

// Expired returns the last such timer of the test, or else of other code, or else zero. k may be
// nil.
func (k *Kernel) Expired() Timer {
	if k == nil {
		return Timer{}
	}
	for _, p := range k.processes {
		for owner, pc := range slices.Backward(p.state.Expired[:]) {
			if pc == 0 {
				continue
			}
			return Timer{
				Source:  timerLine(pc),
				OfTest:  owner == int(hooks.SimTimerOfTest),
				ForTest: owner != int(hooks.SimTimerOfCode),
				InPause: p.state.ExpiredInPause,
			}
		}
	}
	return Timer{}
}

// timerLine returns the innermost of the lines that are inlined at a program counter.
func timerLine(pc uintptr) Source {
	lines := Sources([]uintptr{pc})
	if len(lines) == 0 {
		return Source{}
	}
	return lines[0]
}

// settingTimer is hooks.SimProcess.SettingTimer. A timer belongs to the line that sets it, whoever
// has called that line.
func (p *Process) settingTimer() (site uintptr, owner hooks.SimTimerOwner) {
	for _, pc := range callers() {
		at := placeOf(pc)
		if site == 0 && (at.own != "" || at.library != "") {
			site = pc
			if at.beginsInTest {
				return site, hooks.SimTimerOfTest
			}
		}
		if at.test {
			return site, hooks.SimTimerOfCall
		}
	}
	return site, hooks.SimTimerOfCode
}
