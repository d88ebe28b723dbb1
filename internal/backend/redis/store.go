// Package redis attaches a Redis server to a simulated world: the embedded one, or a real one. It
// has what both need: injection points, the faults of a command, and the text of the journal.
package redis

import (
	"net"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/embedded"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Store implements backend.Store.
type Store struct {
	// KeepDeadSessions is that of backend.Config. Set it before Attach.
	KeepDeadSessions bool

	server resp.Server
	resp3  bool // sessions start in RESP3
}

// On returns the store of a server.
func On(server resp.Server) *Store { return &Store{server: server} }

// Embedded is the store of an embedded server.
type Embedded struct {
	*Store
	Data *miniredis.Miniredis
}

// New returns an empty embedded server. Its Data also works outside a world.
func New() *Embedded {
	server := embedded.New()
	return &Embedded{On(server), server.Data}
}

// Attach adds the server to a world.
func (s *Store) Attach(w backend.World, address string, failover bool) (dial func() net.Conn) {
	run := resp.Run{Seed: w.Seed(), Fail: w.Fail}
	for _, fault := range w.Faults() {
		if fault.Kind == faults.RedisFailover {
			run.LostWrites += max(1, fault.Count)
		}
	}
	s.server.Begin(run)
	return w.Attach(s, backend.Config{
		Address: address, Failover: faults.RedisFailover, Search: failover, KeepDeadSessions: s.KeepDeadSessions,
	})
}

// Do runs a command without faults.
func (s *Store) Do(name string, args ...string) resp.Value {
	return s.server.Do(append([]string{strings.ToUpper(name)}, args...)...)
}

// Open implements backend.Store.
func (s *Store) Open(client backend.Client) backend.Session {
	return &session{Client: client, store: s}
}

// Settle implements backend.Store.
func (s *Store) Settle() time.Time { return s.server.Settle() }

// Failover implements backend.Store.
func (s *Store) Failover(fault faults.Fault) {
	if fault.Count == 0 {
		fault.Count = 1
	}
	s.server.Failover(fault.Count, fault.Span)
}

// Close implements backend.Store.
func (s *Store) Close() {
	hooks.Runtime.Outside(s.server.Close) // concurrent runs share a pool of real servers
}
