package os

import "runtime"

// simMuted reports whether a write is output of a simulated process that nobody wants to see.
func (f *File) simMuted() bool {
	p := runtime.SimCurrent()
	if p == nil || f != Stdout && f != Stderr {
		return false
	}
	system, is := p.System.(interface{ Muted() bool })
	return is && system.Muted()
}
