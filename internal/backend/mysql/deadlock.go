package mysql

// Injected deadlocks. A cycle needs a transaction that holds a lock and asks for another, so only a
// statement that surely reaches further rows can be the victim.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// rowLocks describes the rows that one statement has locked in one table.
type rowLocks struct {
	table string
	// form has the words of its WHERE clause, and condition its whole text. An insert has neither.
	form, condition string
}

// locksRows reports whether the text is one statement that can wait for a row.
func (s *statement) locksRows() bool {
	if len(s.verbs) > 1 {
		return false
	}
	return isOneOf(s.verbs[0], "insert", "replace", "update", "delete") || (s.verbs[0] == "select" && s.hasLockingClause)
}

func hasLockingClause(tokens []token) bool {
	has := func(first, second string) bool {
		for i, t := range tokens {
			if t.word == first && wordAt(tokens, i+1) == second {
				return true
			}
		}
		return false
	}
	neverWaits := has("skip", "locked") || has("update", "nowait") || has("share", "nowait")
	return !neverWaits && (has("for", "update") || has("for", "share") || has("share", "mode"))
}

// conditionOf leaves out the clause that makes a query lock.
func conditionOf(r *request) (form, condition string) {
	sql, _ := Interpolate(r.statement.sql, r.parameters) // the server will report it
	tokens := tokenize(sql)
	where := slices.IndexFunc(tokens, func(t token) bool { return t.word == "where" })
	if where < 0 {
		return "", ""
	}
	for _, t := range tokens[where:] {
		if isOneOf(t.word, "for", "lock", ";") {
			break
		}
		form += t.name + " "
		condition += strings.ToLower(sql[t.start:t.end]) + " "
	}
	return form, condition
}

// noteRowLocks runs before a request, and reports whether that could be the victim of a deadlock.
func (c *session) noteRowLocks(r *request) (mayDeadlock bool) {
	t := &c.transaction
	if !r.statement.locksRows() || !(t.isOpen || t.isImplicit) {
		return false
	}
	inserts := isOneOf(r.statement.verbs[0], "insert", "replace")
	var next rowLocks
	if !inserts {
		next.form, next.condition = conditionOf(r)
	}
	earlier := t.rowLocks
	for _, o := range c.store.server.catalog.tables() {
		if !o.isInnoDB || o.word != r.op.Access.Subject {
			continue
		}
		next.table = o.word
		// Two conditions of different forms may select the same row.
		mayCover := func(held rowLocks) bool {
			return held.table == next.table && (held.form != next.form || held.condition == next.condition)
		}
		mayDeadlock = len(earlier) > 0 && (inserts || !slices.ContainsFunc(earlier, mayCover))
		t.rowLocks = append(t.rowLocks, next)
	}
	return mayDeadlock
}

// loseDeadlock rolls back as InnoDB does, and returns the request to send instead. The server
// raises the error itself, so SHOW WARNINGS has it too.
func (c *session) loseDeadlock() []byte {
	_, _ = c.conn.query("rollback and no chain no release") // it fails only with the server
	return wire.Command(wire.Query, "signal sqlstate '40001' set mysql_errno = 1213, "+
		"message_text = 'Deadlock found when trying to get lock; try restarting transaction'")
}
