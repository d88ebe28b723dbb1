package mysql

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// conn is a real connection with its thread. None is reused, so no run inherits a session's state.
type conn struct {
	thread
	id     uint32
	socket lockstep.Socket
}

// The IDs of connections. Lower ones belong to the server's own threads.
const controlID, snapshotID, killerID, firstClientID = 901, 902, 903, 1001

// connect also returns the answer to the login. After an error, the connection has ended.
func (s *server) connect(id uint32, login wire.Login) (c *conn, answer []byte, err error) {
	m := s.shared
	c = &conn{thread: thread{server: s, core: -1, wait: exited}, id: id, socket: -1}
	const reserved = 3 // for the IDs above
	if id >= firstClientID && firstConnectionSlot+len(s.conns)+reserved >= len(m.slots) {
		return c, errTooMany.Packet(2), errTooMany
	}
	if s.failure != nil {
		return c, nil, s.failure
	}
	index := uint32(firstConnectionSlot)
	for slices.ContainsFunc(s.conns, func(other *conn) bool { return other.slot == &m.slots[index] }) {
		index++
	}
	c.slot = &m.slots[index]
	*c.slot = slot{running: 1}
	m.slotsUsed = max(m.slotsUsed, index+1)
	m.connectionID = id
	m.inputRead = m.inputSize
	atomic.StoreUint32(&m.adopt, index)
	if c.socket, err = lockstep.NewSocket(s.path("socket"), false); err != nil {
		s.fail(err)
		return c, nil, s.failure
	}
	s.conns = append(s.conns, c)
	c.await()
	s.greeting = cmp.Or(s.greeting, wire.ParseGreeting(c.takeOutput()))
	c.turn(login.Packet(s.greeting))
	answer = wire.LoginAnswer(c.takeOutput())
	if _, err = wire.ParseResults(answer); err != nil {
		c.close()
	}
	return c, answer, cmp.Or(s.failure, err)
}

// seed makes RAND() replay.
func (c *conn) seed(seed uint64) {
	const mask = 1<<29 - 1
	_, _ = c.query(fmt.Sprintf("set rand_seed1 = %d, rand_seed2 = %d", seed&mask, seed>>32&mask)) // it fails only with the server
}

// query runs a script. If that has to wait for a lock, the connection ends.
func (c *conn) query(script string) ([]wire.Result, error) {
	c.tables = c.tables[:0]
	c.turn(wire.Command(wire.Query, script))
	if c.isBlocked() {
		c.close()
		return nil, backend.ErrWouldBlock
	}
	results, err := wire.ParseResults(c.takeOutput())
	return results, cmp.Or(c.server.failure, err)
}

// hangUp lets the server find that the client is gone, whenever it next looks.
func (c *conn) hangUp() {
	if c.socket >= 0 {
		c.socket.Shutdown()
		c.socket.Close()
		c.socket = -1
	}
}

// close returns when the server has rolled the session back. It may be called repeatedly.
func (c *conn) close() {
	s := c.server
	if c.isBlocked() {
		killer, _, _ := s.connect(killerID, wire.NewLogin(""))
		_, _ = killer.query(fmt.Sprint("kill ", c.id)) // what counts is that the thread exits
		killer.close()
	}
	c.hangUp()
	if c.wait != exited {
		c.slot.closed = 1
		c.turn(nil)
	}
	if c.wait != exited {
		s.fail(fmt.Errorf("a closed connection still waits, with the kind %d", c.wait))
	}
	s.conns = slices.DeleteFunc(s.conns, func(other *conn) bool { return other == c })
}
