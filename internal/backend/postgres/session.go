package postgres

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// session implements backend.Session.
type session struct {
	store   *store
	client  backend.Client
	id      uint32 // the process ID that the client sees
	process *process
	random  *rand.Rand

	started    bool   // the startup message is parsed
	login      func() // tries again to connect, while its database is locked
	statements map[string]*statement
	portals    map[string]bound

	running *batch
	output  []message // of the running batch
	synced  bool      // the backend is ready for a query
	hungUp  bool      // the client has hung up

	isDemoted bool // see demoted.go

	began    time.Time // of the running batch
	checkDue int64     // when the server finds that the client of the running batch is gone, or never

	status        byte // of the transaction, as ReadyForQuery has it
	skipped       ping
	mentionsLocks bool // a statement has had the word, so it may hold advisory locks

	lastText     string // of its latest statement
	transactions int    // how many have ended
	// locks has the advisory locks that store.held has seen, each with the value of transactions at
	// that time.
	locks map[string]int
}

func (c *session) run(b *batch, refused bool) {
	switch {
	case b.last == 'X':
		c.end()
		c.reject()
	case refused:
		c.refuse(b, errorMessage("ERROR", "53200", "out of memory"))
	case c.refusalOfMode(b) != "":
		c.refuse(b, errorMessage("ERROR", "0A000", c.refusalOfMode(b)))
	case c.skipsPing(b):
		c.random.Uint64() // or the later requests would get other seeds
	default:
		if len(c.locks) > 0 { // the last statement may have released a lock that this one takes again
			c.store.trackLocks(c)
		}
		c.keepReadOnly()
		c.lastText = cmp.Or(b.text, c.lastText)
		c.running, c.synced, c.process.committed = b, false, false
		c.mentionsLocks = c.mentionsLocks || strings.Contains(strings.ToLower(b.text), "lock")
		c.store.readsPID = c.store.readsPID || readsPID(b.text)
		c.store.takesLocks = c.store.takesLocks || takesLocks(b.text)
		if slow, is := c.client.Injected(faults.SlowCommit); is {
			c.process.commitDelay = slow.Span
		}
		_, c.process.aborts = c.client.Injected(faults.SerializationFailure)
		c.process.conflict = noConflict
		c.process.tables = c.process.tables[:0]
		if b.source != nil {
			c.store.reportUnreplayed(b.source.unreplayed)
		}
		if c.runsDatabaseCommand() {
			hooks.Runtime.Outside(c.store.server.beforeDatabaseCommand)
		}
		if b.readsActivity {
			c.store.sendPings()
		}
		// Each request gets a seed, since what the server draws for itself depends on earlier runs.
		c.process.seed = c.random.Uint64()
		c.began = time.Now()
		c.turn(b.data, 0)
	}
}

// refuse sends a syntax error in place of a statement, so that the server aborts the transaction.
// The client gets the given error instead.
func (c *session) refuse(b *batch, answer message) {
	const invalid = "refused"
	var data []byte
	switch b.last {
	case 'Q', 'F':
		data = encode(&pgproto3.Query{String: invalid})
	case 'c':
		data = encode(&pgproto3.CopyFail{})
	case 'S':
		data = encode(&pgproto3.Parse{Name: invalid, Query: invalid}, &pgproto3.Sync{})
	default:
		data = encode(&pgproto3.Parse{Name: invalid, Query: invalid})
	}
	if b.endsTransaction() && c.synced { // a failed COMMIT ends the transaction
		c.output = slices.DeleteFunc(c.process.turn(encode(&pgproto3.Query{String: "rollback"}), 0),
			func(m message) bool { return m[0] == 'C' || m[0] == 'Z' })
	}
	c.run(&batch{data: data, refusal: answer}, false)
}

// turn lets the backend run. A request is complete when the backend waits for the client again.
func (c *session) turn(data []byte, signal syscall.Signal) {
	p := c.process
	p.server.setClock(time.Now())
	c.output = append(c.output, p.turn(data, signal)...)
	if p.waitEvent != clientRead && !p.exited {
		return
	}
	p.commitDelay = 0
	for i, m := range c.output {
		c.output[i] = c.inspect(m)
	}
	if c.running != nil {
		reply := replyOf(c.output)
		reply.Values = c.running.firstValues(c.output)
		if p.conflict == ofDependencies || (p.conflict == ofRows && (reply.Rows > 0 || p.aborts)) {
			c.running.op.Does |= operation.Abortable
		}
		p.aborts = false
		c.describeAccess(reply)
		if op := c.running.op; op.Access != nil && op.Has(operation.Writes) {
			op.Access.KeepSent(c.running.data)
		}
		c.store.refusals.noteError(reply.Error, c.store.cluster.main)
		if p.committed {
			if c.running.op.Does |= operation.Commits; !c.running.endsTransaction() {
				reply.Text += " (committed)"
			}
		}
		c.client.Reply(reply)
	} else if len(c.output) > 0 {
		c.client.Push(replyOf(c.output).Data)
	}
	if c.running, c.output = nil, nil; p.exited || c.hungUp {
		c.end()
		c.client.Drop()
	}
}

// irreversible matches the tags of commands whose effects a reset neither detects nor undoes.
var irreversible = regexp.MustCompile(`^(ANALYZE|VACUUM|CLUSTER|REINDEX|\w+ (SYSTEM|OWNED))`)

// inspect tracks the session's state, and returns the message to forward to the client.
func (c *session) inspect(m message) message {
	switch b := c.running; {
	case m[0] == 'Z':
		c.synced, c.status = true, m.body()[0]
		if c.status == 'I' {
			c.transactions++
		}
	case m[0] == 'A':
		binary.BigEndian.PutUint32(m.body(), c.store.ids[binary.BigEndian.Uint32(m.body())])
	case m[0] == 'C' && irreversible.Match(m.body()):
		c.store.server.altered = true
	case b == nil:
	case m[0] == 'E' && b.refusal != nil:
		return b.refusal
	case m[0] == 't' && len(b.described) > 0:
		var description pgproto3.ParameterDescription
		_ = description.Decode(m.body()) // server output is well-formed
		b.describing, b.described = b.described[0], b.described[1:]
		b.describing.paramOIDs = description.ParameterOIDs
	case b.describing != nil: // the next message describes the statement's rows
		if m[0] == 'T' {
			b.describing.columns = columnsOf(m)
		}
		b.describing = nil
	}
	return m
}

// Hangup leaves a waiting statement alone: PostgreSQL notices only when it next reads or writes,
// or at the next tick of client_connection_check_interval.
func (c *session) Hangup() {
	if c.hungUp = true; c.running == nil {
		c.end()
	} else if p := c.process; p != nil && p.checkInterval > 0 {
		lastCheck := c.began.Add(time.Since(c.began).Truncate(p.checkInterval))
		c.checkDue = lastCheck.Add(p.checkInterval).UnixMicro()
	}
}

// TCPTimers implements backend.Prober.
func (c *session) TCPTimers() backend.TCPTimers {
	if c.process == nil {
		return backend.TCPTimers{}
	}
	return c.process.timers
}

func (c *session) runnable() bool { return c.process.runnable() || c.checkDue <= c.store.server.now }

// resume continues a runnable session.
func (c *session) resume() {
	if c.process.runnable() {
		c.turn(nil, 0)
		return
	}
	c.client.Note("PostgreSQL finds its connection closed, cancels its statement and releases its locks")
	c.Abort()
}

// end is Abort for a session that its client or the server has ended. It tells the timeline of the
// locks that others can now get.
func (c *session) end() {
	const advisoryLocks = "rollback; select 'held' from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()"
	switch p := c.process; {
	case p == nil:
	case c.synced && c.mentionsLocks && !p.exited && p.query(advisoryLocks) != "":
		c.client.Note("PostgreSQL ends its session, and releases its advisory locks")
	case c.status == 'T':
		c.client.Note("PostgreSQL ends its session, rolls back its transaction and releases its locks")
	}
	c.Abort()
}

func (c *session) Abort() {
	c.login = nil
	switch {
	case c.process == nil:
		return
	case c.synced && !c.store.runsDatabaseCommand(): // which a spare backend would hold up
		c.process.recycle()
	default:
		c.process.terminate()
	}
	c.process = nil
	c.store.sessions = slices.DeleteFunc(c.store.sessions, func(other *session) bool { return other == c })
}

// IsNotification implements backend.Notifier, for what NOTIFY sends.
func (c *session) IsNotification(data []byte) bool {
	const header = 5 // the type of the message, and its length without the type
	return len(data) >= header && data[0] == 'A' && int(binary.BigEndian.Uint32(data[1:])) == len(data)-1
}
