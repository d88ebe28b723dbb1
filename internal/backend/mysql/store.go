package mysql

import (
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// store is a server during one run. It implements backend.Store.
type store struct {
	cluster  *Cluster
	image    *image
	server   *server
	world    backend.World
	random   *rand.Rand
	sessions []*session // those with a connection, oldest first
	opened   uint32
	gaps     gaps
	refusals []string
	// sourcePrefix tells the tables of a second server apart.
	sourcePrefix string
	// hasGranted says that a client has sent GRANT or REVOKE.
	hasGranted bool
}

// Attach adds a server with the initial data to a world.
func (c *Cluster) Attach(w backend.World) (dial func() net.Conn, err error) {
	const title = "MySQL at "
	address := c.config.Address
	s := &store{cluster: c, image: c.image, world: w}
	// This comes first, since a prepared world gives the store another image.
	dial = w.Attach(s, backend.Config{
		Address: address, Failover: faults.MySQLFailover, Search: true, KeepDeadSessions: c.config.KeepDeadSessions,
		Server: c.description, Refuser: s,
	})
	hooks.Runtime.Outside(func() { s.server, err = c.acquire(s.image) })
	if err != nil {
		return nil, err
	}
	s.random = randomFor(w.Seed(), address, s.image.generation)
	s.server.begin(time.Now(), s.random)
	s.report(s.image.unreplayed...)
	// The maps that these make must not draw the run's random numbers.
	earlier := w.Lists(state.Store{
		Name: title + address, Held: s.held, Waits: s.waits, Unlisted: s.unlisted,
		List: func() (records []state.Record, err error) {
			hooks.Runtime.Outside(func() { records, err = s.list() })
			return records, err
		},
		VaryNumbers: func(round int) { hooks.Runtime.Outside(func() { s.varyNumbers(round) }) },
	})
	if slices.ContainsFunc(earlier, func(name string) bool { return strings.HasPrefix(name, title) }) {
		s.sourcePrefix = address + "/"
	}
	return dial, nil
}

func (s *store) Open(client backend.Client) backend.Session {
	c := &session{store: s, client: client, id: firstClientID + s.opened, prepared: map[uint32]prepared{}}
	s.opened++
	client.Push(s.server.greeting.WithTLS().Packet(c.id))
	return c
}

func (s *store) Settle() (next time.Time) {
	s.server.setClock(time.Now())
	for resumed := s.server.resume(); resumed != nil; resumed = s.server.resume() {
		if i := slices.IndexFunc(s.sessions, func(c *session) bool { return c.conn == resumed }); i >= 0 {
			s.sessions[i].afterTurn()
		}
	}
	if s.server.failure != nil {
		s.world.Fail(s.server.failure)
	}
	if atomic.LoadUint32(&s.server.shared.foreignWakes) > 0 {
		s.report("a statement has waited for a lock of one of MySQL's background threads, so its run may not replay")
	}
	return s.server.nextTimeout()
}

func (s *store) Failover(fault faults.Fault) {
	if fault.Count != 0 {
		s.world.Fail(errors.New("mysql-failover cannot lose commits of a real server: remove its count"))
	}
}

// Save implements backend.Saver.
func (s *store) Save() (_ backend.Restore, err error) {
	if s.server == nil {
		return nil, errors.New("the server has not started")
	}
	var saved *image
	hooks.Runtime.Outside(func() { saved, err = s.server.dump() })
	cluster := s.cluster
	return func(to backend.Store) error {
		next, ok := to.(*store)
		if !ok || next.cluster != cluster {
			return errors.New("the prepared server is a MySQL, and the run must add the same simmysql.Server")
		}
		next.image = saved
		return nil
	}, err
}

func (s *store) Close() {
	if s.server != nil {
		hooks.Runtime.Outside(func() { s.cluster.release(s.server) })
	}
}
