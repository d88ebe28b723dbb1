// Package clock lets unchanged programs skip idle time, so that a lease of ten minutes costs a
// second. A [Clock] is the real time plus an offset, which all its processes share. While they all
// wait, [Clock.Skip] raises the offset.
//
// Two mechanisms do that for any language, with or without a C library. The functions with which a
// process reads the time add the offset (vdso_linux_amd64.go), and package seccomp shows its timed
// waits, which end when the clock has reached their deadline (waits_linux_amd64.go). Alarms and
// the timeouts of sockets have files of their own.
package clock

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Clock is safe for concurrent use. The zero value follows the real time until it skips.
type Clock struct {
	offset atomic.Int64
	// events counts what this process has done for the clock's processes.
	events atomic.Int64

	mu       sync.Mutex
	busy     int
	sleepers map[*sleeper]struct{}
	answers  map[*answer]struct{}
	conns    map[*watchedConn]struct{}
	machine
}

// sleeper is a goroutine in Sleep.
type sleeper struct {
	until time.Time
	timer *time.Timer
}

// Now returns the time that the clock's processes see.
func (c *Clock) Now() time.Time { return time.Now().Add(c.Skipped()) }

// Skipped returns how far the clock is ahead of the real time.
func (c *Clock) Skipped() time.Duration { return time.Duration(c.offset.Load()) }

// Sleep waits until a span has passed on the clock, or the context has ended. No skip goes beyond
// that span.
func (c *Clock) Sleep(ctx context.Context, span time.Duration) {
	c.mu.Lock()
	s := &sleeper{until: c.Now().Add(span), timer: time.NewTimer(span)}
	if c.sleepers == nil {
		c.sleepers = map[*sleeper]struct{}{}
	}
	c.sleepers[s] = struct{}{}
	c.mu.Unlock()
	select {
	case <-s.timer.C:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.timer.Stop()
	delete(c.sleepers, s)
	c.events.Add(1)
}

// Busy keeps the clock from skipping until done is called. It is for work that a process waits for,
// and that the clock cannot see.
func (c *Clock) Busy() (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy++
	return sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.busy--
		c.events.Add(1)
	})
}

// Skip sets the clock forward by up to a span, and reports whether it has. It does so only if every
// thread of every process waits, and no message is on its way.
func (c *Clock) Skip(span time.Duration) (hasSkipped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.sleepers {
		span = min(span, s.until.Sub(c.Now()))
	}
	events := c.events.Load()
	if span <= 0 || c.busy > 0 || c.hasTraffic() || !c.isIdle() || c.hasTraffic() || c.events.Load() != events {
		return false
	}
	c.findSocketWaits()
	c.offset.Add(int64(span))
	c.announce(c.giveDueAnswers)
	for s := range c.sleepers {
		s.timer.Reset(s.until.Sub(c.Now()))
	}
	return true
}
