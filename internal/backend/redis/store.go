// Package redis attaches miniredis to a simulated world. It calls the command handlers directly,
// and adds what they lack: blocked clients that are served in order, and failover.
package redis

import (
	"bufio"
	"bytes"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend"
)

// Store implements backend.Store.
type Store struct {
	Data     *miniredis.Miniredis
	handlers *server.Server
	world    backend.World
	resp3    bool       // sessions start in RESP3
	blocked  []*session // longest waiting first
	history  history
	runID    string
	skew     time.Duration // of the clock, since a failover
}

// New returns an empty server whose keys expire by the clock. It also works outside a world.
func New() *Store {
	s := &Store{Data: miniredis.NewMiniRedis(), runID: "memory"}
	s.Data.ClockTTL(true)
	if first, err := s.Data.Dial(); err == nil { // starts the server, which cannot fail without a port
		_ = first.Close()
	}
	s.handlers = s.Data.Server()
	s.handlers.SetPreHook(s.info)
	return s
}

// info answers INFO for the sections that the guards ask for and miniredis lacks.
func (s *Store) info(peer *server.Peer, command string, args ...string) bool {
	if command != "INFO" || len(args) != 1 {
		return false
	}
	switch args[0] {
	case "memory":
		peer.WriteBulk("# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n")
	case "server":
		peer.WriteBulk("# Server\r\nrun_id:" + s.runID + "\r\n")
	default:
		return false
	}
	return true
}

// Attach adds the server to a world.
func (s *Store) Attach(w backend.World, address string, failover bool) (dial func() net.Conn) {
	s.world = w
	for _, fault := range w.Faults() {
		if fault.Kind == faults.RedisFailover {
			s.history.depth += max(1, fault.Count)
		}
	}
	return w.Attach(s, backend.Config{Address: address, Failover: faults.RedisFailover, Search: failover})
}

// Open implements backend.Store.
func (s *Store) Open(client backend.Client) backend.Session {
	c := &session{store: s, client: client, peer: s.newPeer(0)}
	c.peer.Resp3, c.peer.push = s.resp3, client.Push
	return c
}

// Settle implements backend.Store.
func (s *Store) Settle() (next time.Time) {
	// Serving one client can unblock an earlier one, as BLMOVE does.
	for slices.ContainsFunc(s.blocked, (*session).retry) {
	}
	for _, c := range s.blocked {
		if until := c.wait.until; !until.IsZero() && (next.IsZero() || until.Before(next)) {
			next = until
		}
	}
	return next
}

// Close implements backend.Store. The server's goroutines end with the world.
func (s *Store) Close() {}

// peer is a connection as miniredis sees it.
type peer struct {
	*server.Peer
	store   *Store
	reply   bytes.Buffer
	running bool
	push    func([]byte) // receives pub/sub messages
}

func (s *Store) newPeer(db int) *peer {
	p := &peer{store: s}
	if p.Peer = server.NewPeer(bufio.NewWriterSize(p, 256)); db != 0 {
		p.do("SELECT", strconv.Itoa(db))
	}
	return p
}

func (p *peer) Write(data []byte) (int, error) {
	if p.running {
		return p.reply.Write(data)
	}
	p.push(data)
	return len(data), nil
}

// do runs a command that does not block.
func (p *peer) do(command ...string) string {
	if s := p.store; s.skew != 0 {
		s.Data.SetTime(time.Now().Add(s.skew))
	}
	p.reply.Reset()
	p.running = true
	p.store.handlers.Dispatch(p.Peer, slices.Clone(command)) // handlers change their arguments
	p.Flush()
	p.running = false
	return p.reply.String()
}
