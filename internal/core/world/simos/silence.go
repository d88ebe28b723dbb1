package simos

// A peer that has fallen silent. TCP learns of that only by sending: data, or a keep-alive probe. A
// host that is back answers either with a reset. Otherwise the sender gives up after a while.

import (
	"context"
	"os"
	"slices"
	"syscall"
	"time"
)

// The defaults of Linux.
const (
	retransmission = 15 * time.Minute // when data is given up
	connectTimeout = 127 * time.Second
)

// silence is the state of a conn whose peer says nothing more.
type silence struct {
	back    time.Time // when its host answers again; zero for never
	unacked bool      // data has been sent since
	expects bool      // the inbox ends with the error that is to come
}

// Vanish makes the coming Kill silent, and keeps the host unreachable for the span, or with 0 for
// good. p may be nil.
func (p *Process) Vanish(span time.Duration) {
	if p == nil || p.state.Dead {
		return
	}
	if p.vanished = &(silence{}); span > 0 {
		p.vanished.back = time.Now().Add(span)
	}
}

// losePeer lets nothing more arrive.
func (c *conn) losePeer(back time.Time) {
	if c.silence == nil {
		if c.silence = (&silence{back: back}); c.keepAlive {
			c.expectFailure(c.idle, c.idleTimeout())
		}
	}
}

// sentInVain is called for each write to a silent peer. Data that waits for its acknowledgement
// stops the probes.
func (c *conn) sentInVain() {
	if !c.silence.unacked {
		c.silence.unacked = true
		c.expectFailure(0, c.sendTimeout())
	}
}

func (c *conn) expectFailure(firstTry, patience time.Duration) {
	s, now := c.silence, time.Now()
	if last := len(c.inbox) - 1; s.expects && last >= 0 {
		if passed(c.inbox[last].arrives) {
			return
		}
		c.inbox = c.inbox[:last]
	}
	end := segment{arrives: now.Add(patience), end: c.failure("read", syscall.ETIMEDOUT)}
	if c.timesOut = end.arrives; !s.back.IsZero() && s.back.Before(end.arrives) {
		c.timesOut, end = time.Time{}, segment{arrives: now.Add(max(firstTry, s.back.Sub(now))), end: c.failure("read", syscall.ECONNRESET)}
	}
	c.inbox, s.expects = append(c.inbox, end), true
	c.changed.signal()
}

// awaitHost blocks a dial for as long as the host has vanished.
func (k *Kernel) awaitHost(ctx context.Context, host int) error {
	var s *silence
	for _, p := range slices.Backward(k.processes) {
		if p.host == host && p.parent == nil {
			s = p.vanished // of its last life
			break
		}
	}
	if s == nil || passed(s.back) {
		return nil
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Until(earlier(s.back, time.Now().Add(connectTimeout)))):
		if !passed(s.back) {
			return os.NewSyscallError("connect", syscall.ETIMEDOUT)
		}
	}
	return nil
}
