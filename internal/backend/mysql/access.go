package mysql

// What a request touches, and whether it commits.

import (
	"bytes"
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
	s.server.yieldZones(direct)
	s.server.catalog.addUses(r.op.Access, r.effects)
	if r.effects.defines {
		r.op.Does |= operation.StandsAlone
	}
	if r.effects.defines || r.effects.isDynamic {
		r.op.Does &^= operation.Reads
	} else {
		r.op.Access.Complete()
	}
}

func (c catalog) addUses(access *operation.Access, e effects) {
	for _, o := range c {
		if o.kind == isTable && !o.isSequence && e.mentioned[o.word] {
			access.Add(o.word, e.written[o.word] || e.redefined[o.word])
		}
	}
}

// correctAccess runs after a request has succeeded, and keeps only the tables that the server has
// locked for it; see preload/tables.c. InnoDB follows foreign keys without such a lock.
func (s *server) correctAccess(r *request, locked []byte) {
	access := r.op.Access
	if !s.listsTables || !access.IsComplete || len(access.Uses) == 0 || bytes.Contains(locked, []byte("?")) {
		return
	}
	seen := newEffects()
	seen.removes = r.effects.removes
	tables := s.catalog.tables()
	for _, o := range tables {
		if !r.effects.mentioned[o.word] {
			continue
		}
		has := func(mode string) bool { return bytes.Contains(locked, []byte(mode+"./"+o.database+"/"+o.name+"\x00")) }
		if !o.isPlain || has("r") || has("w") {
			seen.mentioned[o.word] = true
		}
		// SELECT … FOR UPDATE takes the lock of a write too.
		if r.effects.written[o.word] && (!o.isPlain || has("w")) {
			seen.written[o.word] = true
		}
	}
	access.Uses = nil
	tables.addUses(access, tables.follow(seen))
	access.Complete()
}

// countUpsert lets an upsert that leaves its row as it was count as a write, like such an UPDATE.
// The server reports no row for it.
func (r *request) countUpsert(results []wire.Result) {
	words := r.statement.effects.mentioned
	isUpsert := r.statement.verbs[0] == "insert" && words["duplicate"] && words["update"]
	if isUpsert && !words["select"] && len(results) == 1 { // a SELECT may have had no row
		results[0].Matched = max(1, results[0].Matched)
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
		hasRows := result.Matched > 0 || (result.Len() > 0 && verb != "select") // MariaDB has RETURNING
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
