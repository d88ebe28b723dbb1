package redis

import (
	"context"
	"net"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// AttachShared adds the server to a world, and returns the dialer of one RESP3 client that all
// processes share.
func (s *Embedded) AttachShared(w backend.World) func(context.Context, string, string) (net.Conn, error) {
	s.resp3 = true
	dial := s.Attach(w, "", false)
	return func(context.Context, string, string) (net.Conn, error) {
		return &sharedConn{Conn: dial(), owner: simos.Current(), dial: dial}, nil
	}
}

// sharedConn reconnects when the pool hands it to another process, so that each command is subject
// to its sender's faults.
type sharedConn struct {
	net.Conn
	owner *simos.Process
	dial  func() net.Conn
}

// SetWriteDeadline does nothing: a write never blocks.
func (c *sharedConn) SetWriteDeadline(time.Time) error { return nil }

func (c *sharedConn) Write(data []byte) (int, error) {
	if sender := simos.Current(); sender != c.owner {
		_ = c.Conn.Close() // it is closed already if its owner has died
		c.Conn, c.owner = c.dial(), sender
	}
	return c.Conn.Write(data)
}
