package postgres

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// batch holds the messages of one request. It executes at most one statement, so a fault can be
// injected between two statements of a pipeline.
type batch struct {
	bound
	data          []byte
	last          byte // the type of its last message
	described     []*statement
	describing    *statement
	refusal       message // the error that replaces the server's, or nil
	readsActivity bool
	op            operation.Op
}

// portal is a statement with its parameters.
type portal struct{ point, text string }

// bound is a portal, with what it takes to describe its rows.
type bound struct {
	portal
	source        *statement
	resultFormats []int16
	leases        []time.Duration
}

func (b *batch) endsTransaction() bool {
	return slices.Contains([]string{"commit", "end", "rollback", "abort"}, strings.ToLower(strings.TrimRight(b.text, "; ")))
}

// cutBatch returns nil for an incomplete batch. A batch ends before an invalid header.
func cutBatch(data []byte) (messages []message, size int) {
	for executes := false; ; {
		if _, reason := checkHeader(data[size:]); reason != "" {
			return messages, size
		}
		m := cut(data[size:])
		if m == nil {
			return nil, 0
		}
		if executes && m[0] != 'S' && m[0] != 'H' {
			return messages, size
		}
		messages, size, executes = append(messages, m), size+len(m), m[0] == 'E'
		if !strings.ContainsRune("PBDECd", rune(m[0])) {
			return messages, size
		}
	}
}

func (c *session) Parse(data []byte) (backend.Request, int, error) {
	if !c.started {
		return c.parseStartup(data)
	}
	if code, reason := checkHeader(data); reason != "" {
		return c.closing(code, reason), len(data), nil
	}
	messages, size := cutBatch(data)
	b := &batch{data: bytes.Clone(data[:size])}
	for _, m := range messages {
		c.add(b, m)
	}
	if b.last == 'E' {
		b.data = append(b.data, encode(&pgproto3.Flush{})...)
	}
	described := sqltext.Statement{Point: b.point}
	if b.source != nil {
		described = b.source.described
	}
	b.op = described.Op()
	b.op.Leases = b.leases
	if b.source != nil && b.source.isOnDatabase {
		b.op.Does |= operation.StandsAlone
	}
	return backend.Request{Point: b.point, Text: b.text, Op: &b.op, Run: func(refused bool) { c.run(b, refused) }}, size, nil
}

// add describes a message in its batch. A malformed one is for the server to refuse.
func (c *session) add(b *batch, m message) {
	switch b.last = m[0]; m[0] {
	case 'Q':
		b.bound = c.store.server.statementOf(m.text(), nil).bind(&pgproto3.Bind{})
		b.readsActivity = b.readsActivity || b.source.readsActivity
	case 'P':
		var parse pgproto3.Parse
		if !m.decodes(&parse) {
			return
		}
		prepared := c.store.server.statementOf(parse.Query, parse.ParameterOIDs)
		c.statements[parse.Name], b.text = prepared, prepared.text
		b.readsActivity = b.readsActivity || prepared.readsActivity
	case 'D':
		if name, is := strings.CutPrefix(m.text(), "S"); is {
			b.described = append(b.described, c.statement(name))
		}
	case 'B':
		var bind pgproto3.Bind
		if !m.decodes(&bind) {
			return
		}
		c.portals[bind.DestinationPortal] = c.statement(bind.PreparedStatement).bind(&bind)
	case 'E':
		b.bound = c.portals[m.text()]
		b.portal = cmp.Or(b.portal, portal{"postgres.fetch", "fetch " + m.text()})
	case 'c':
		b.portal = portal{"postgres.copy-done", "end of COPY data"}
	case 'F':
		b.portal = portal{"postgres.call", "function call"}
	}
}

func (c *session) statement(name string) *statement {
	if known := c.statements[name]; known != nil {
		return known
	}
	return newStatement("execute " + name) // prepared in SQL
}
