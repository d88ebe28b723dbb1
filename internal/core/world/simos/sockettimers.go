package simos

// What the world needs to run TCP's timers on a connection to a store.

import (
	"cmp"
	"errors"
	"io"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Timeouts say how long one end of a connection waits for a silent peer.
type Timeouts struct {
	KeepAlive bool
	// The first probe follows Idle after the peer's last packet, and the others each Interval.
	// Probing is the time from the first until the end gives up.
	Idle, Interval, Probing time.Duration
	// Send is how long data may go unacknowledged.
	Send time.Duration
}

func (t *tcpTimers) timeouts() Timeouts {
	return Timeouts{
		KeepAlive: t.keepAlive, Idle: t.idle, Interval: t.interval,
		Probing: t.idleTimeout() - t.idle, Send: t.sendTimeout(),
	}
}

// ServerTimeouts returns the timeouts of a store that has set these options.
func ServerTimeouts(set backend.TCPTimers) Timeouts {
	const maxTime, maxProbes = 32767 * time.Second, 127 // Linux refuses more
	t := linuxTimers
	t.keepAlive = true
	t.userTimeout = set.UserTimeout
	if set.Idle <= maxTime {
		t.idle = cmp.Or(set.Idle, t.idle)
	}
	if set.Interval <= maxTime {
		t.interval = cmp.Or(set.Interval, t.interval)
	}
	if set.Probes <= maxProbes {
		t.probes = cmp.Or(set.Probes, t.probes)
	}
	return t.timeouts()
}

// Timeouts returns the timeouts of the client.
func (s *Socket) Timeouts() Timeouts { return s.timeouts() }

// OnOptions sets a function that the client's goroutine calls after it has changed its timers.
func (s *Socket) OnOptions(changed func()) { s.onTimers = changed }

// Vanished reports whether the client's host has just vanished, and for how long: 0 is for good.
func (s *Socket) Vanished() (span time.Duration, vanished bool) {
	gone := s.owner.vanished
	if gone != nil && !gone.back.IsZero() {
		span = max(1, time.Until(gone.back))
	}
	return span, gone != nil
}

// Silence loses what is on its way to the client, and all that the store sends later.
func (s *Socket) Silence() {
	s.loseHeld()
	s.silence = &silence{}
}

// The causes for which TCP ends a connection.
const (
	ErrTimedOut = syscall.ETIMEDOUT
	ErrReset    = syscall.ECONNRESET
)

// Fail ends the connection at the client alone.
func (s *Socket) Fail(cause error) {
	s.Silence()
	s.order.Release()
	s.failed = cause
	s.inbox = append(s.inbox, segment{arrives: time.Now(), end: s.failure("read", cause)})
	s.changed.signal()
}

// takeFailure returns the error of a failed connection. Linux reports the cause once: after that a
// write gets EPIPE, and a read the end of the stream. pgx takes ETIMEDOUT for a deadline, and needs
// the second read to see that the connection is dead.
func (s *Socket) takeFailure() error {
	cause := s.failed
	s.failed = syscall.EPIPE
	s.inbox[len(s.inbox)-1].end = io.EOF
	return cause
}

func (s *Socket) Read(into []byte) (int, error) {
	n, err := s.conn.Read(into)
	if s.failed != nil && errors.Is(err, s.failed) {
		return 0, s.failure("read", s.takeFailure())
	}
	return n, err
}

// SyscallConn lets the client set options, such as TCP_USER_TIMEOUT.
func (s *Socket) SyscallConn() (syscall.RawConn, error) { return rawSocket{s}, nil }

// rawSocket carries no data, since that has to pass the relay.
type rawSocket struct{ socket *Socket }

func (r rawSocket) Control(use func(descriptor uintptr)) error { return r.socket.raw().Control(use) }
func (r rawSocket) Write(func(uintptr) bool) error             { return nil }

// Read shows the health check of a pool that an idle connection has timed out.
func (r rawSocket) Read(try func(descriptor uintptr) (done bool)) error {
	if r.socket.failed == nil {
		return nil
	}
	return r.socket.raw().Read(try)
}
