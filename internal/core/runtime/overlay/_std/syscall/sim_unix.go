//go:build unix

package syscall

import "runtime"

type simPrograms interface {
	Subprocess(name string) error
	Replace(name string) error
}

func simSystem() (system simPrograms) {
	if p := runtime.SimCurrent(); p != nil {
		system, _ = p.System.(simPrograms)
	}
	return system
}

// simForkExec leaves the simulation, because all runs share the locks around a fork.
func simForkExec(s simPrograms, name string, argv []string, attr *ProcAttr) (pid int, err error) {
	if err = s.Subprocess(name); err == nil {
		runtime.SimOutside(func() { pid, err = forkExec(name, argv, attr) })
	}
	return pid, err
}

// SimEnv is set by package os, which keeps the environment of an isolated process.
var SimEnv struct {
	Get     func(key string) (string, bool)
	Set     func(key, value string) error
	Unset   func(key string) error
	Clear   func()
	Environ func() []string
}

func simIsolated() bool {
	p := runtime.SimCurrent()
	return p != nil && p.Globals != nil
}

// simOwnVariable leaves out the variables that package time reads once for the whole test binary.
func simOwnVariable(key string) bool { return simIsolated() && key != "TZ" && key != "ZONEINFO" }
