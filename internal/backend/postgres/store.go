package postgres

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// store is a server during one run. It implements backend.Store.
type store struct {
	cluster    *Cluster
	server     *server
	world      backend.World
	ordinal    int        // among the world's PostgreSQL servers
	sessions   []*session // those with a backend, oldest first
	lastID     uint32
	sendsPings bool              // see ping.go
	readsPID   bool              // see pids.go
	takesLocks bool              // see held.go
	ids        map[uint32]uint32 // session IDs by real process ID
	databases  databaseUse
	refusals   refusals
}

// Attached is a server in one world.
type Attached struct {
	Dial func() net.Conn
	// PIDs returns the real process IDs that the run may have stored so far.
	PIDs func() []uint32
	// Held and Waits implement the fields of state.Store.
	Held  func() []state.Hold
	Waits func() []string
	// Others lists the databases beside the main one, and Rows queries one of them. No run notices
	// either.
	Others func() ([]string, error)
	Rows   func(database, sql string) ([][]string, error)
	// VaryNumbers implements that of state.Store for those databases.
	VaryNumbers func(round int)
}

// Attach adds a server with the initial data to a world.
func (c *Cluster) Attach(w backend.World, address string, keepDeadSessions bool) (_ Attached, err error) {
	s := &store{cluster: c, world: w, ordinal: w.Servers(faults.PostgresFailover), ids: map[uint32]uint32{}}
	// This comes first, since a prepared world gives the store another cluster.
	dial := w.Attach(s, backend.Config{
		Address: address, Failover: faults.PostgresFailover, Search: true, KeepDeadSessions: keepDeadSessions,
		Server: "PostgreSQL " + c.Version, Refuser: &s.refusals,
	})
	dialOwn := func() net.Conn {
		conn := dial()
		s.refusals.ownSessions = append(s.refusals.ownSessions, s.lastID)
		return conn
	}
	hooks.Runtime.Outside(func() { s.server, err = s.cluster.acquire() })
	s.readsPID = s.cluster.readsPID
	s.takesLocks = s.cluster.takesLocks
	s.sendsPings = s.cluster.readsActivity
	s.reportUnreplayed(s.cluster.unreplayedInSchema)
	return Attached{
		Dial: dialOwn, PIDs: s.exposedPIDs, Held: s.held, Waits: s.waits,
		Others: s.otherDatabases, Rows: s.rowsIn, VaryNumbers: s.varyNumbers,
	}, err
}

func (s *store) Open(client backend.Client) backend.Session {
	s.lastID++
	return &session{
		store: s, client: client, id: s.lastID, checkDue: never, status: 'I',
		statements: map[string]*statement{}, portals: map[string]bound{},
	}
}

func (s *store) Settle() (next time.Time) {
	s.server.setClock(time.Now())
	for {
		if i := slices.IndexFunc(s.sessions, (*session).runnable); i >= 0 {
			s.sessions[i].resume()
		} else if !s.passBarrier() {
			break
		}
	}
	s.retryConnects()
	if s.server.failure != nil {
		s.world.Fail(s.server.failure)
	}
	for _, c := range s.sessions {
		if due := min(c.process.due, c.checkDue); due != never && (next.IsZero() || due < next.UnixMicro()) {
			next = time.UnixMicro(due)
		}
	}
	return next
}

func (s *store) Failover(fault faults.Fault) {
	if fault.Count != 0 {
		s.world.Fail(errors.New("postgres-failover cannot lose commits of a real server: remove its count"))
	}
}

func (s *store) Close() {
	if s.server != nil { // or else it has not started, or Save has taken it
		hooks.Runtime.Outside(func() { s.cluster.release(s.server) })
	}
}
