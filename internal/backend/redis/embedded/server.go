// Package embedded is a Redis that needs only Go. miniredis holds the data, and runs the commands
// that it gets right. This package runs the others, and refuses what neither can do as Redis does.
// The differential test in the parent package holds both to a real server.
package embedded

import (
	"bufio"
	"bytes"
	"slices"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/script"
)

// Server implements resp.Server.
type Server struct {
	Data     *miniredis.Miniredis
	handlers *server.Server
	run      resp.Run

	extras  extras
	cursors []string // for each cursor of a scan, the last element before it
	scripts script.Engine

	test     *conn // of Do
	lastID   int
	clients  []*conn
	blocked  []*conn // longest waiting first
	watchers []*conn

	touches int // counts the writes that a comparison of values would miss
	history history
	started time.Time
	runID   string
	skew    time.Duration // of the clock, since a failover
}

// New returns an empty server whose keys expire by the clock.
func New() *Server {
	s := &Server{Data: miniredis.NewMiniRedis(), runID: "memory", extras: extras{}, started: time.Now()}
	s.Data.ClockTTL(true)
	if first, err := s.Data.Dial(); err == nil { // starts the server, which cannot fail without a port
		_ = first.Close()
	}
	s.handlers = s.Data.Server()
	s.handlers.SetPreHook(s.infoHook)
	return s
}

// Begin implements resp.Server.
func (s *Server) Begin(run resp.Run) {
	s.run, s.history.depth = run, run.LostWrites
	s.test = &conn{server: s, peer: s.newPeer(nil)}
}

// Connect implements resp.Server.
func (s *Server) Connect(client resp.Client) resp.Conn {
	s.lastID++
	c := &conn{server: s, client: client, id: s.lastID, peer: s.newPeer(client.Push)}
	s.clients = append(s.clients, c)
	return c
}

// Do implements resp.Server.
func (s *Server) Do(command ...string) resp.Value {
	if _, blocks := resp.Timeout(command); blocks || resp.Subscribes(command) {
		return resp.Errorf("ERR %s is not available here", command[0])
	}
	return s.test.Do(command...).RESP2()
}

// TTL implements resp.Server.
func (s *Server) TTL(db int, key string) time.Duration { return s.Data.DB(db).TTL(key) }

// Settle implements resp.Server.
func (s *Server) Settle() (next time.Time) {
	// Serving one client can unblock an earlier one, as BLMOVE does.
	for slices.ContainsFunc(s.blocked, (*conn).retry) {
	}
	for _, c := range s.blocked {
		if until := c.wait.until; !until.IsZero() && (next.IsZero() || until.Before(next)) {
			next = until
		}
	}
	return next
}

// Close implements resp.Server. The server's goroutines end with the world.
func (s *Server) Close() {}

// peer is a connection as miniredis sees it.
type peer struct {
	*server.Peer
	server  *Server
	reply   bytes.Buffer
	running bool
	push    func([]byte) // receives pub/sub messages
}

func (s *Server) newPeer(push func([]byte)) *peer {
	p := &peer{server: s, push: push}
	p.Peer = server.NewPeer(bufio.NewWriterSize(p, 256))
	return p
}

func (p *peer) Write(data []byte) (int, error) {
	if p.running {
		return p.reply.Write(data)
	}
	p.push(data)
	return len(data), nil
}

// dispatch runs a command that does not block. The result is valid until the next call.
func (p *peer) dispatch(command []string) []byte {
	if s := p.server; s.skew != 0 {
		s.Data.SetTime(time.Now().Add(s.skew))
	}
	p.reply.Reset()
	p.running = true
	p.server.handlers.Dispatch(p.Peer, slices.Clone(command)) // handlers change their arguments
	p.Flush()
	p.running = false
	return p.reply.Bytes()
}

func (p *peer) do(command ...string) resp.Value {
	reply, length := resp.Cut(p.dispatch(command))
	if length == 0 {
		return resp.Errorf("ERR the reply to %s is not supported", command[0])
	}
	return reply
}
