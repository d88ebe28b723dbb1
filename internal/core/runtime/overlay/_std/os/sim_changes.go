package os

import "runtime"

// simChanging tells the simulation of a change of a file, before it happens.
func simChanging(name string) {
	if p := runtime.SimCurrent(); p != nil {
		p.System.(interface{ Changing(name string) }).Changing(name)
	}
}
