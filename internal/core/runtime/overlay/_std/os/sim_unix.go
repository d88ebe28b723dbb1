//go:build unix

package os

import "syscall"

func init() {
	e := &syscall.SimEnv
	e.Get, e.Set, e.Unset, e.Clear, e.Environ = simGetenv, simSetenv, simUnsetenv, simClearenv, simEnviron
}

// simWrapped is that of a File. The added reference keeps the descriptor from being closed.
func (r *root) simWrapped() {
	if s := simSystem(); s != nil {
		s.Wrapped(r.fd, func() bool {
			open := !r.closed || r.refs > 0
			r.closed, r.refs = true, r.refs+1
			return open
		})
	}
}

// simBrokenPipe reports whether the simulation has dealt with the SIGPIPE of a write.
func (f *File) simBrokenPipe() bool {
	s, is := simSystem().(interface{ BrokenPipe(descriptor int) bool })
	return is && s.BrokenPipe(f.pfd.Sysfd)
}
