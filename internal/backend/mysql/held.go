package mysql

// What idle sessions hold. A leaked lock or transaction leaves no row, but blocks later requests.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// userLock is a name that a session has passed to GET_LOCK. The servers list no such locks.
type userLock struct {
	name  string // as a literal
	takes int    // how often the session has asked for it without holding it
}

// lockNames returns the first argument of each GET_LOCK, unless evaluating it could have an effect.
func lockNames(sql string) (arguments []string) {
	tokens := tokenize(sql)
	for i, t := range tokens {
		if t.word != "get_lock" || wordAt(tokens, i+1) != "(" {
			continue
		}
		depth := 0
		for _, t := range tokens[i+2:] {
			if isOneOf(t.word, "select", ":", ";", "rand", "uuid", "sleep") {
				return nil
			}
			if t.word == "," && depth == 0 {
				arguments = append(arguments, sql[tokens[i+1].end:t.start])
				break
			}
			depth += strings.Count(t.word, "(") - strings.Count(t.word, ")")
		}
	}
	return arguments
}

// noteLocks runs before a request. The session itself evaluates the names, since they may depend on
// its database or its variables.
func (c *session) noteLocks(r *request) {
	const unchecked = "MySQL's GET_LOCK gets its name from a routine or a query, so a leak of that lock is not noticed"
	if !r.effects.mentioned["get_lock"] || r.statement.effects.defines {
		return
	}
	sql, _ := Interpolate(r.statement.sql, r.parameters) // the server will report it
	arguments := lockNames(sql)
	if len(arguments) == 0 {
		c.store.report(unchecked)
	}
	for _, argument := range arguments {
		results, err := c.conn.query(fmt.Sprintf("select %s, is_used_lock(%[1]s) <=> connection_id()", argument))
		if err != nil || results[0].Len() == 0 {
			c.store.report(unchecked)
			continue
		}
		row := results[0].Row(0)
		name := row[0].SQL()
		r.locks = append(r.locks, name)
		i := slices.IndexFunc(c.locks, func(l userLock) bool { return l.name == name })
		if i < 0 {
			c.locks = append(c.locks, userLock{name: name})
		} else if row[1].Text == "0" {
			c.locks[i].takes++
		}
	}
}

func (c *session) heldLocks() (held []userLock) {
	for _, lock := range c.locks {
		rows, err := c.store.server.rows("select is_used_lock(" + lock.name + ")")
		if err == nil && rows[0][0].Text == fmt.Sprint(c.id) {
			held = append(held, lock)
		}
	}
	return held
}

// held implements state.Store.Held.
func (s *store) held() (held []state.Hold) {
	for _, c := range s.sessions {
		if c.running != nil || !c.client.IsIdle() {
			continue
		}
		if c.transaction.isOpen {
			held = append(held, state.Hold{What: state.OpenTransaction, ID: fmt.Sprint(c.id, c.transaction.number)})
		}
		for _, lock := range c.heldLocks() {
			held = append(held, state.Hold{What: state.AdvisoryLock, ID: fmt.Sprint(c.id, lock)})
		}
	}
	return held
}

func (c *session) isQueued() bool { return c.conn.isBlocked() && c.conn.wait != sleeping }

// waits implements state.Store.Waits.
func (s *store) waits() (lines []string) {
	for _, c := range s.sessions {
		for _, holder := range s.sessions {
			if c.isQueued() && !holder.isQueued() && holder.mayBlock(c.running) {
				lines = append(lines, fmt.Sprintf("`%s` waits for a lock of the session whose last statement is `%s`", c.running.text, holder.lastText))
			}
		}
	}
	return lines
}

// mayBlock goes by tables, since only the performance schema knows who holds a row.
func (c *session) mayBlock(r *request) bool {
	return slices.ContainsFunc(c.transaction.tables, func(table string) bool { return r.effects.mentioned[table] }) ||
		slices.ContainsFunc(c.heldLocks(), func(l userLock) bool { return slices.Contains(r.locks, l.name) })
}
