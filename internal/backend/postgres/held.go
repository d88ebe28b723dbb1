package postgres

// What idle sessions hold. A leaked lock or transaction leaves no row, but blocks later requests.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// takesLocks matches the functions that take an advisory lock for the whole session.
func takesLocks(sql string) bool { return strings.Contains(strings.ToLower(sql), "advisory_lock") }

// held lists no locks of a session in a transaction, since pg_locks does not say which of them
// would outlast it.
func (s *store) held() (held []state.Hold) {
	var outside []*session
	for _, c := range s.sessions {
		switch {
		case !c.synced || !c.client.IsIdle():
		case c.status != 'I':
			held = append(held, state.Hold{What: state.OpenTransaction, ID: fmt.Sprint(c.id, c.transactions)})
		case s.takesLocks:
			outside = append(outside, c)
		}
	}
	s.trackLocks(outside...)
	for _, c := range outside {
		for lock, since := range c.locks {
			held = append(held, state.Hold{What: state.AdvisoryLock, ID: fmt.Sprintln(c.id, lock, since)})
		}
	}
	return held
}

// trackLocks updates the field locks of some sessions.
func (s *store) trackLocks(sessions ...*session) {
	if len(sessions) == 0 {
		return
	}
	const locksSQL = `select string_agg(concat_ws(':', pid, classid, objid, objsubid, mode), ' ')
		from pg_lock_status() where locktype = 'advisory'`
	var locks string
	hooks.Runtime.Outside(func() { locks = s.server.query(locksSQL) })
	for _, c := range sessions {
		known := c.locks
		c.locks = map[string]int{}
		for entry := range strings.FieldsSeq(locks) {
			if lock, ok := strings.CutPrefix(entry, fmt.Sprint(c.process.pid, ":")); ok {
				c.locks[lock] = cmp.Or(known[lock], c.transactions)
			}
		}
	}
}

// waits implements state.Store.Waits.
func (s *store) waits() (lines []string) {
	const lockClass = 0x03 // of wait events
	for _, c := range s.sessions {
		if c.running == nil || c.process.waitEvent>>24 != lockClass {
			continue
		}
		var blockers string
		sql := fmt.Sprintf("select array_to_string(pg_blocking_pids(%d), ' ')", c.process.pid)
		hooks.Runtime.Outside(func() { blockers = s.server.query(sql) })
		for _, holder := range s.sessions {
			isQueued := holder.process.waitEvent>>24 == lockClass
			if !isQueued && slices.Contains(strings.Fields(blockers), fmt.Sprint(holder.process.pid)) {
				lines = append(lines, fmt.Sprintf("`%s` waits for a lock of the session whose last statement is `%s`", c.lastText, holder.lastText))
			}
		}
	}
	return lines
}
