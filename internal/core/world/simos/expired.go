package simos

// The timers that a pause has outlasted. They show whether a failure needs a slow machine.

import "slices"

// Timer is a sleep, deadline or ticker that was pending during a pause, and then expired.
type Timer struct {
	// Source is the line that has set the timer.
	Source
	// OfTest says that the timer is a sleep or deadline of the test, or one that the test has given
	// to the code.
	OfTest bool `json:",omitempty"`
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
		if pc := p.state.ExpiredOfTest; pc != 0 {
			return Timer{Source: timerLine(pc), OfTest: true, InPause: p.state.ExpiredInPause}
		}
		if pc := p.state.ExpiredOther; pc != 0 {
			return Timer{Source: timerLine(pc), InPause: p.state.ExpiredInPause}
		}
	}
	return Timer{}
}

// timerLine prefers a test's line among those that are inlined at a program counter.
func timerLine(pc uintptr) Source {
	lines := Sources([]uintptr{pc})
	if i := slices.IndexFunc(lines, func(s Source) bool { return s.InTest }); i >= 0 {
		return lines[i]
	}
	if len(lines) == 0 {
		return Source{}
	}
	return lines[0]
}

// settingTimer is hooks.SimProcess.SettingTimer. A timer is the test's own if a line of the test is
// among its callers: a deadline that the test has given to the code is the test's too.
func (p *Process) settingTimer() (site uintptr, ofTest bool) {
	for _, pc := range callers() {
		at := placeOf(pc)
		if at.test {
			return pc, true
		}
		if site == 0 && (at.own != "" || at.library != "") {
			site = pc
		}
	}
	return site, false
}

// Overtaken returns the line of the test's own timer that a pause has outlasted, or "".
//
// Deprecated: use Expired.
func (k *Kernel) Overtaken() string {
	if timer := k.Expired(); timer.OfTest {
		return timer.Source.String()
	}
	return ""
}
