package os

import (
	"internal/stringslite"
	"runtime"
	"slices"
	"syscall"
)

// simBoot initializes this package for an isolated process. The rewriter knows its name.
func simBoot() { Args = runtime.SimCurrent().Args }

type simFiles interface {
	Opened(f *File, write bool)
	Wrapped(descriptor int, abandon func() (open bool))
	Subprocess(name string) error
	CommandPath(name string) string
	Spawn(name string, argv []string, attr *ProcAttr) (pid int, err error)
}

func simSystem() (system simFiles) {
	if p := runtime.SimCurrent(); p != nil {
		system, _ = p.System.(simFiles)
	}
	return system
}

// simOpened tells the simulation of a file that a process has opened.
func (f *File) simOpened(flag int) {
	if s := simSystem(); s != nil {
		s.Opened(f, flag&(O_WRONLY|O_RDWR) != 0)
	}
}

// simWrapped lets the simulation take a descriptor back, so that its number is not closed twice.
func (f *File) simWrapped(descriptor int) {
	if s := simSystem(); s != nil {
		s.Wrapped(descriptor, f.pfd.SimAbandon)
		if descriptor <= 2 {
			runtime.SetFinalizer(f.file, nil) // it would close a standard stream of the test
		}
	}
}

// simStartProcess leaves the simulation, because all runs share the locks around a fork.
func simStartProcess(name string, argv []string, attr *ProcAttr) (p *Process, err error) {
	if s := simSystem(); s != nil {
		if s.CommandPath(name) != "" {
			pid, err := s.Spawn(name, argv, attr)
			if err != nil {
				return nil, &PathError{Op: "fork/exec", Path: name, Err: err}
			}
			return newPIDProcess(pid), nil
		}
		if err := s.Subprocess(name); err != nil {
			return nil, &PathError{Op: "fork/exec", Path: name, Err: err}
		}
	}
	runtime.SimOutside(func() { p, err = StartProcess(name, argv, attr) })
	return p, err
}

// simEnv returns the environment of an isolated process, or nil.
func simEnv() *[]string {
	if p := runtime.SimCurrent(); p != nil && p.Globals != nil {
		return &p.Env
	}
	return nil
}

func simGetenv(key string) (string, bool) {
	env := simEnv()
	if env == nil {
		return syscall.Getenv(key)
	}
	for _, entry := range slices.Backward(*env) {
		if name, value, _ := stringslite.Cut(entry, "="); name == key {
			return value, true
		}
	}
	return "", false
}

func simSetenv(key, value string) error {
	env := simEnv()
	if env == nil {
		return syscall.Setenv(key, value)
	}
	if key == "" || stringslite.IndexByte(key, '=') >= 0 || stringslite.IndexByte(key+value, 0) >= 0 {
		return syscall.EINVAL
	}
	simUnsetenv(key)
	*env = append(*env, key+"="+value)
	return nil
}

func simUnsetenv(key string) error {
	env := simEnv()
	if env == nil {
		return syscall.Unsetenv(key)
	}
	*env = slices.DeleteFunc(*env, func(entry string) bool { return stringslite.HasPrefix(entry, key+"=") })
	return nil
}

func simClearenv() {
	if env := simEnv(); env != nil {
		*env = nil
		return
	}
	syscall.Clearenv()
}

func simEnviron() []string {
	if env := simEnv(); env != nil {
		return slices.Clone(*env)
	}
	return syscall.Environ()
}
