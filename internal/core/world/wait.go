package world

import (
	"context"
	"errors"
	"slices"
	"time"
)

// What a task can wait for, other than time.

// errNoTaskToWait fails a command that has outlived its task and would have to block.
var errNoTaskToWait = errors.New("sim: the command would have to wait, and belongs to no task any more")

// Wait returns when a backend calls Changed, the timeout passes, or ctx is done.
func (inst *Instance) Wait(ctx context.Context, timeout time.Duration) error {
	w := inst.process.world
	if w.current == nil {
		return errNoTaskToWait
	}
	inst.Check()
	t := w.current
	t.recordWrites()
	w.waiting = append(w.waiting, t)
	defer func() { w.waiting = slices.DeleteFunc(w.waiting, func(other *Task) bool { return other == t }) }()
	after, timesOut := w.TimesOut(ctx, timeout)
	if timesOut {
		timeout = after
	}
	if t.sleep(ctx, timeout, nil); timesOut && t.timedOut {
		return ErrTimedOut
	}
	return context.Cause(ctx)
}

// Changed wakes the tasks that wait for a change in a backend.
func (w *World) Changed() {
	for _, t := range w.waiting {
		w.MakeReady(t)
	}
	w.waiting = w.waiting[:0]
}

// ErrTimedOut ends a Wait at the deadline of WithTimeout.
var ErrTimedOut = errors.New("the client timed out")

// WithTimeout limits the waits of a task's call in virtual time.
func (w *World) WithTimeout(ctx context.Context, timeout time.Duration) context.Context {
	w.hasDeadlines = true
	return context.WithValue(ctx, clientDeadlineKey{}, w.now+timeout)
}

type clientDeadlineKey struct{}

// TimesOut reports whether WithTimeout ends a command's wait, and after how long. A
// negative wait has no end. Only waits are limited, so a command that does not hang needs no timer.
func (w *World) TimesOut(ctx context.Context, wait time.Duration) (after time.Duration, first bool) {
	if ctx == nil || !w.hasDeadlines {
		return 0, false
	}
	deadline, limited := ctx.Value(clientDeadlineKey{}).(time.Duration)
	after = max(0, deadline-w.now)
	if own, ok := ctx.Deadline(); ok && w.config.InBubble && time.Until(own) <= after {
		return after, false // the caller's deadline comes first
	}
	return after, limited && (wait < 0 || after < wait)
}

// Signal is a list of waiting tasks.
type Signal struct {
	inst    *Instance
	waiters []*Task
}

func (s *Signal) Wait(ctx context.Context, timeout time.Duration) bool {
	t := s.inst.Task()
	if ctx.Err() != nil {
		return false
	}
	s.waiters = append(s.waiters, t)
	t.sleep(ctx, s.inst.process.clock.trueTime(timeout), s)
	return t.woken
}

// Broadcast wakes the current waiters. It does nothing when called by a deferred function of a
// killed process.
func (s *Signal) Broadcast() {
	if s.inst.dead {
		return
	}
	for _, t := range s.waiters {
		t.woken = true
		s.inst.process.world.MakeReady(t)
	}
	s.waiters = s.waiters[:0]
}

// NewSignal returns a signal for the tasks of the incarnation.
func (inst *Instance) NewSignal() *Signal { return &Signal{inst: inst} }
