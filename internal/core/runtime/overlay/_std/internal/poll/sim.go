package poll

import (
	"runtime"
	"time"
)

// simUnlocked reports whether a write skips the descriptor's lock. A fault can block a process
// inside the write, and virtual time would stop while another goroutine waits for that lock.
func (fd *FD) simUnlocked() bool {
	return fd.isFile && fd.pd.runtimeCtx == 0 && runtime.SimCurrent() != nil
}

// SimAbandon marks a file as closed, and leaves its descriptor to the caller. It reports false if
// the descriptor is closed already.
func (fd *FD) SimAbandon() bool {
	fd.fdmu.increfAndClose() // the reference is never dropped
	return uintptr(fd.Sysfd) != ^uintptr(0)
}

// simPipe stands in for the runtime's poller, which waits in real time.
type simPipe struct {
	await                       func(write bool, until time.Time)
	wake                        func()
	readDeadline, writeDeadline time.Time
	closed                      bool
}

// simAdopt reports whether the descriptor is a pipe of the simulation.
func (fd *FD) simAdopt() bool {
	p := runtime.SimCurrent()
	if p == nil {
		return false
	}
	if system, is := p.System.(interface {
		Pipe(descriptor int) (await func(write bool, until time.Time), wake func())
	}); is {
		if await, wake := system.Pipe(int(fd.Sysfd)); await != nil {
			fd.pd.sim = &simPipe{await: await, wake: wake}
		}
	}
	return fd.pd.sim != nil
}

func (s *simPipe) deadline(mode int) time.Time {
	if mode == 'w' {
		return s.writeDeadline
	}
	return s.readDeadline
}

func (s *simPipe) prepare(mode int) error {
	switch deadline := s.deadline(mode); {
	case s.closed:
		return ErrFileClosing
	case !deadline.IsZero() && time.Until(deadline) <= 0:
		return ErrDeadlineExceeded
	}
	return nil
}

// wait may return before the pipe is ready. The caller tries again.
func (s *simPipe) wait(mode int) error {
	s.await(mode == 'w', s.deadline(mode))
	return s.prepare(mode)
}

func (s *simPipe) evict() {
	s.closed = true
	s.wake()
}

func (s *simPipe) setDeadline(at time.Time, mode int) error {
	if mode != 'w' {
		s.readDeadline = at
	}
	if mode != 'r' {
		s.writeDeadline = at
	}
	s.wake()
	return nil
}
