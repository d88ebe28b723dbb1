package redistest

import (
	"net"
	"sync"
	"time"
)

// buffered adds a write buffer to a net.Pipe connection. Without it, a client that writes a long
// pipeline deadlocks with a server that replies to the first command.
type buffered struct {
	net.Conn
	mu      sync.Mutex
	changed sync.Cond
	pending []byte
	closed  bool
}

func newBuffered(inner net.Conn) *buffered {
	b := &buffered{Conn: inner}
	b.changed.L = &b.mu
	go b.pump()
	return b
}

// pump forwards buffered writes until the connection closes.
func (b *buffered) pump() {
	for {
		b.mu.Lock()
		for len(b.pending) == 0 && !b.closed {
			b.changed.Wait()
		}
		text, closed := b.pending, b.closed
		b.pending = nil
		b.mu.Unlock()
		if closed {
			return
		}
		if _, err := b.Conn.Write(text); err != nil {
			_ = b.Close()
			return
		}
	}
}

func (b *buffered) Write(text []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return 0, net.ErrClosed
	}
	b.pending = append(b.pending, text...)
	b.changed.Signal()
	return len(text), nil
}

func (b *buffered) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.changed.Signal()
	return b.Conn.Close()
}

// Writes never block, so only reads have a deadline.

func (b *buffered) SetWriteDeadline(time.Time) error     { return nil }
func (b *buffered) SetDeadline(deadline time.Time) error { return b.SetReadDeadline(deadline) }
