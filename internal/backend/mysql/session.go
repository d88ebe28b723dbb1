package mysql

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// session implements backend.Session.
type session struct {
	store    *store
	client   backend.Client
	id       uint32
	conn     *conn // nil before the login, and after the end
	hasLogin bool
	tls      *tunnel // nil unless the client has asked for TLS
	// takesScripts says that the client may send several statements in one request.
	takesScripts bool
	prepared     map[uint32]prepared
	isDemoted    bool // see demoted.go

	running  *request
	lastText string

	transaction transaction
	locks       []userLock
}

// The server's error codes.
const noSuchTable, lockWaitTimeout, deadlock = 1146, 1205, 1213

var (
	errTooMany     = &wire.Error{Code: 1040, State: "08004", Message: "Too many connections"}
	errLockWait    = &wire.Error{Code: 1205, State: "HY000", Message: "Lock wait timeout exceeded; try restarting transaction"}
	errOutOfMemory = &wire.Error{Code: 1041, State: "HY000", Message: "Out of memory"}
)

func hasCode(err error, code uint16) bool {
	failure, ok := errors.AsType[*wire.Error](err)
	return ok && failure.Code == code
}

func (c *session) connect(login wire.Login, refused bool) {
	if refused {
		c.reject(errTooMany.Packet(2), errTooMany)
		return
	}
	s := c.store
	s.server.setClock(time.Now())
	conn, answer, err := s.server.connect(c.id, login)
	if err != nil {
		c.reject(answer, err)
		return
	}
	conn.seed(s.random.Uint64())
	c.conn = conn
	c.takesScripts = login.SendsScripts()
	s.sessions = append(s.sessions, c)
	c.client.Reply(backend.Reply{Data: answer, Text: "ok"})
}

func (c *session) reject(answer []byte, err error) {
	c.client.Reply(backend.Reply{Data: answer, Error: err.Error()})
	c.client.Drop()
}

func (c *session) run(r *request, refused bool) {
	s := c.store
	s.server.setClock(time.Now())
	if refused {
		c.refuse(r)
		return
	}
	if r.runsSQL() {
		c.keepReadOnly()
		c.lastText = r.text
		hooks.Runtime.Outside(func() { s.describeAccess(r) })
		s.report(r.statement.effects.unreplayed...)
		if t := &c.transaction; r.statement.locksRows() && (t.isOpen || t.isImplicit) {
			r.op.Access.KeepSent(r.data)
			r.op.Does |= operation.FailsAlone
			if _, fails := c.client.Injected(faults.FailStatement); fails {
				c.client.Reply(backend.Reply{Data: errLockWait.Packet(1), Error: errLockWait.Error()})
				return
			}
		}
		c.transaction.use(r.op.Access)
		c.noteLocks(r)
		c.store.hasGranted = c.store.hasGranted || r.statement.effects.grants
		if c.noteRowLocks(r) {
			r.op.Does |= operation.MayDeadlock
			_, r.isVictim = c.client.Injected(faults.Deadlock)
		}
		if r.isVictim {
			r.data = c.loseDeadlock()
		}
		c.cutScript(r)
		// Each request gets a seed, since what the server draws for itself depends on earlier runs.
		s.server.shared.random = s.random.Uint64()
	}
	c.running = r
	c.conn.tables = c.conn.tables[:0]
	c.conn.turn(r.data)
	c.afterTurn()
}

// refuse fails only the statement, as MySQL does. A failed COMMIT or ROLLBACK ends its transaction.
func (c *session) refuse(r *request) {
	if boundary := r.op.Access.Boundary; boundary == operation.Commit || boundary == operation.Rollback {
		_, _ = c.conn.query("rollback") // it fails only with the server
		c.transaction.end()
	}
	c.client.Reply(backend.Reply{Data: errOutOfMemory.Packet(1), Error: errOutOfMemory.Error()})
}

// afterTurn replies once the thread waits for the client again.
func (c *session) afterTurn() {
	c.expireCatalog()
	if c.conn.isBlocked() {
		return
	}
	r := c.running
	c.running = nil
	if r != nil {
		c.client.Reply(c.replyTo(r, c.asReplica(c.conn.takeOutput())))
	}
	if c.conn.wait == exited || c.conn.socket < 0 || (r != nil && r.isCut) {
		c.end()
		c.client.Drop()
	}
}

// expireCatalog follows each turn of DDL, since the catalog may have been read while that waited.
func (c *session) expireCatalog() {
	if r := c.running; r != nil && (r.effects.defines || r.effects.isDynamic) {
		hooks.Runtime.Outside(func() { c.store.server.changes.add(r.effects) })
	}
}

func (c *session) replyTo(r *request, answer []byte) backend.Reply {
	reply := backend.Reply{Data: answer}
	switch {
	case r.statement == nil:
		return reply
	case r.command == wire.Prepare:
		p, err := wire.ParsePrepared(answer)
		if err == nil {
			c.prepared[p.ID] = prepared{p, r.statement}
		}
		reply.Error = r.statement.showError(err)
		return reply
	case r.command == wire.ResetConnection:
		c.conn.seed(c.store.random.Uint64())
	}
	results, err := wire.ParseResults(answer)
	if err == nil {
		hooks.Runtime.Outside(func() { c.store.server.correctAccess(r, c.conn.tables) })
	}
	r.countUpsert(results)
	c.store.noteZones(r.statement.effects, err)
	c.store.noteDefiner(err)
	r.summarize(results, &reply)
	reply.Error = r.statement.showError(err)
	r.op.Access.IsDeadlock = hasCode(err, deadlock) && !r.isVictim
	if c.commits(r, results, err) {
		r.op.Does |= operation.Commits
		if r.op.Access.Boundary != operation.Commit {
			reply.Text += " (committed)"
		}
	}
	if r.isCut {
		reply.Data = nil
		reply.Error = fmt.Sprintf("the connection ends after statement %d", len(results))
	}
	return reply
}

// Hangup leaves a waiting statement to the server, which notices only in some kinds of wait.
func (c *session) Hangup() {
	if c.running == nil {
		c.end()
	} else {
		c.conn.hangUp()
	}
}

// end is Abort for a session that its client or the server has ended. It tells the timeline of the
// locks that others can now get.
func (c *session) end() {
	switch {
	case c.conn == nil:
	case len(c.heldLocks()) > 0:
		c.client.Note("MySQL ends its session, and releases its named locks")
	case c.transaction.isOpen:
		c.client.Note("MySQL ends its session, rolls back its transaction and releases its locks")
	}
	c.Abort()
}

func (c *session) Abort() {
	if c.tls != nil {
		c.tls.abort()
	}
	if c.conn == nil {
		return
	}
	c.conn.close()
	c.expireCatalog()
	c.conn = nil
	c.running = nil
	c.store.sessions = slices.DeleteFunc(c.store.sessions, func(other *session) bool { return other == c })
}
