package mysql

// What a request touches, and whether it commits.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// describeAccess runs before the request, and also notes what the next run must restore.
func (s *store) describeAccess(r *request) {
	direct := r.statement.effects
	// A migration would otherwise read the catalog after each of its statements.
	onlyDefines := direct.defines && len(direct.written) == 0 && !direct.mentioned["select"] && !direct.mentioned["call"]
	if !onlyDefines {
		if s.server.refresh() != nil {
			direct.isDynamic = true
		}
		s.leaveGaps()
	}
	r.effects = s.server.catalog.follow(direct)
	s.server.changes.add(r.effects)
	for _, o := range s.server.catalog {
		if o.kind == isTable && !o.isSequence && r.effects.mentioned[o.word] {
			r.op.Access.Add(o.word, r.effects.written[o.word] || r.effects.redefined[o.word])
		}
	}
	if r.effects.defines || r.effects.isDynamic {
		r.op.Does &^= operation.Reads
	} else {
		r.op.Access.Complete()
	}
}

// transaction is the current one of a session, if only that of a single statement.
type transaction struct {
	number             int
	isOpen, hasWritten bool
	// isImplicit says that autocommit is off, so the next statement begins one.
	isImplicit bool
	tables     []string
	rowLocks   []rowLocks
}

func (t *transaction) end() { *t = transaction{number: t.number + 1, isImplicit: t.isImplicit} }

func (t *transaction) use(access *operation.Access) {
	for _, use := range access.Uses {
		if !slices.Contains(t.tables, use.Object) {
			t.tables = append(t.tables, use.Object)
		}
	}
}

// commits follows the transaction through an answer, and reports whether a write became durable.
func (c *session) commits(r *request, results []wire.Result, err error) (committed bool) {
	t := &c.transaction
	// The count of rows says nothing of what a routine or DDL has done.
	isUncounted := r.effects.defines || r.effects.isDynamic || (len(r.effects.written) > 0 && len(r.statement.effects.written) == 0)
	for i, result := range results {
		verb := r.statement.verbs[min(i, len(r.statement.verbs)-1)]
		hasRows := result.Affected > 0 || (result.Len() > 0 && verb != "select") // MariaDB has RETURNING
		t.hasWritten = t.hasWritten || isUncounted || (hasRows && len(r.effects.written) > 0)
		if !result.InTransaction() || isOneOf(verb, "begin", "start", "commit") {
			committed = committed || (t.hasWritten && verb != "rollback")
			t.end()
		}
		t.isOpen = result.InTransaction()
		t.isImplicit = !result.Autocommits()
	}
	if err == nil {
		return committed
	}
	// An error does not say whether the transaction goes on, but the answer to a ping does.
	c.conn.turn(wire.Command(wire.Ping, ""))
	pong, _ := wire.ParseResults(c.conn.takeOutput())
	t.isOpen = len(pong) > 0 && pong[0].InTransaction()
	if !t.isOpen {
		committed = committed || (t.hasWritten && r.effects.defines) // DDL commits before it fails
		t.end()
	}
	return committed
}
