package mysql

// From a client's bytes to requests.

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// request is one packet of a client.
type request struct {
	command    byte
	data       []byte
	statement  *statement // nil for protocol overhead
	parameters []wire.Value
	text       string
	op         operation.Op
	effects    effects  // with those of the objects that it reaches
	locks      []string // the names that it passes to GET_LOCK
	isVictim   bool     // of an injected deadlock
	isCut      bool     // data has only its first statements, after which the connection ends
}

// runsSQL says that it is an injection point.
func (r *request) runsSQL() bool { return r.statement != nil && r.command != wire.Prepare }

type prepared struct {
	*wire.Prepared
	statement *statement
}

func (c *session) Parse(data []byte) (backend.Request, int, error) {
	if c.tls != nil {
		return c.parseEncrypted(data)
	}
	return c.parsePacket(data)
}

func (c *session) parsePacket(data []byte) (backend.Request, int, error) {
	body, size := wire.Cut(data)
	switch {
	case size == 0:
		return backend.Request{}, 0, nil
	case !c.hasLogin && c.tls == nil && wire.AsksForTLS(body):
		c.startTLS()
		return c.answering(nil), size, nil
	case !c.hasLogin:
		c.hasLogin = true
		return c.parseLogin(body), size, nil
	case len(body) == 0:
		return c.closing("empty packet"), size, nil
	}
	r := &request{command: body[0], data: bytes.Clone(data[:size])}
	if err := c.decode(r, body); err != nil {
		return backend.Request{}, 0, err
	}
	parsed := backend.Request{Run: func(refused bool) { c.run(r, refused) }}
	if r.statement != nil {
		r.text = r.statement.show(r.parameters)
		parsed.Text = r.text
	}
	if r.runsSQL() {
		r.op = r.statement.Op()
		r.op.Leases = r.statement.leases(r.parameters)
		parsed.Point = r.statement.Point
		parsed.Op = &r.op
	}
	return parsed, size, nil
}

// decode leaves an unknown prepared statement for the server to refuse.
func (c *session) decode(r *request, body []byte) error {
	// The server's cache depends on earlier runs, so it must not draw this run's random numbers.
	describe := func(sql string) {
		hooks.Runtime.Outside(func() { r.statement = c.store.server.statements.Get(sql, newStatement) })
	}
	switch r.command {
	case wire.Query, wire.Prepare:
		describe(string(body[1:]))
	case wire.Ping:
		describe("")
	case wire.InitDB:
		describe("use " + quote(string(body[1:])))
	case wire.ResetConnection:
		describe("rollback and reset the session")
	case wire.Execute:
		if wire.OpensCursor(body) {
			return errors.New("MySQL's cursors of prepared statements are not simulated")
		}
		if p, ok := c.prepared[wire.StatementID(body)]; ok {
			r.statement = p.statement
			r.parameters = p.Bind(body)
		}
	case wire.SendLongData:
		if p, ok := c.prepared[wire.StatementID(body)]; ok {
			p.NoteLongData(body)
		}
	case wire.CloseStatement:
		delete(c.prepared, wire.StatementID(body))
	case wire.Quit, wire.ResetStatement, wire.SetOption:
	default:
		return fmt.Errorf("MySQL's command 0x%02x is not simulated: only queries and prepared statements are, and not replication", r.command)
	}
	return nil
}

func (c *session) parseLogin(body []byte) backend.Request {
	login, valid := wire.ParseLogin(body)
	if !valid {
		return c.closing("bad handshake")
	}
	return backend.Request{Point: "mysql.connect", Text: "connect", Run: func(refused bool) { c.connect(login, refused) }}
}

// closing is the request for bytes that the server answers by closing the connection.
func (c *session) closing(reason string) backend.Request {
	return backend.Request{Text: "MySQL closes the connection", Run: func(bool) {
		c.Abort()
		c.client.Reply(backend.Reply{Error: reason})
		c.client.Drop()
	}}
}
