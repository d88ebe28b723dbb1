package pgsim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// Effect is the business write of tests and simulations. It inserts a row for the key $1 into a
// table without a unique key.
var Effect = &pgport.Statement{Name: "effect", SQL: `INSERT INTO effects (id) VALUES ($1)`}

// Server is one database.
type Server struct {
	table, index bool
	shape        string // set if another library created the table
	rows         []*row // in the order of insertion
	effects      []string
	open         []*transaction
	lastID       int
	commits      []commit // in order
	migrating    int      // transaction that holds the advisory lock
	clients      []*Client
}

// row is a claim.
type row struct {
	event, topic string
	at           time.Time
	inserter     int // uncommitted transaction that inserted it, or 0
	deleter      int // uncommitted transaction that deleted it, or 0
	commit       int // number of the commit that inserted it
}

// commit is what one transaction changed.
type commit struct {
	inserted, deleted []*row
	effects           []string
	table, index      bool // it created the table, the index
}

type transaction struct {
	id          int
	isolation   pgport.Isolation
	snapshot    int // number of commits visible to it; -1 before its first statement
	began       time.Time
	changes     commit
	failed      bool
	waitsFor    int
	lockTimeout time.Duration
}

// New returns an empty database.
func New() *Server { return &Server{} }

// begin opens a transaction.
func (s *Server) begin(now time.Time, isolation pgport.Isolation) *transaction {
	s.lastID++
	t := &transaction{id: s.lastID, isolation: isolation, snapshot: -1, began: now}
	s.open = append(s.open, t)
	return t
}

func sqlError(code, format string, values ...any) error {
	return &pgport.Error{Code: code, Message: fmt.Sprintf(format, values...)}
}

// result is a statement's outcome: a row count and a text, or the transaction to wait for.
type result struct {
	rows    int64
	text    string
	waitFor int
}

// exec runs one statement of an open transaction. An error fails the transaction.
func (s *Server) exec(t *transaction, now time.Time, statement *pgport.Statement, args []any) (res result, err error) {
	if t.failed {
		return res, sqlError(pgport.InFailedTransaction,
			"current transaction is aborted, commands ignored until end of transaction block")
	}
	if t.snapshot < 0 {
		t.snapshot = len(s.commits)
	}
	t.waitsFor = 0
	switch statement.Name {
	case pgport.MigrationLock.Name:
		res, err = s.migrationLock(t)
	case pgport.CreateTable.Name:
		s.createTable(t)
	case pgport.CreateIndex.Name:
		t.changes.index, s.index = !s.index, true
	case pgport.Shape.Name:
		res.text = s.shapeText()
	case pgport.LockTimeout.Name:
		res.text = strconv.FormatInt(t.lockTimeout.Milliseconds(), 10)
		err = t.setLockTimeout(args[0])
	case pgport.Claim.Name:
		res, err = s.claim(t, args)
	case pgport.FindClaim.Name:
		res.rows = s.findClaim(t, args)
	case pgport.Sweep.Name:
		res.rows = s.sweep(t, args)
	case Effect.Name:
		t.changes.effects, res.rows = append(t.changes.effects, args[0].(string)), 1
	default:
		err = sqlError("0A000", "pgsim does not know the statement %q", statement.Name)
	}
	if res.waitFor != 0 {
		if t.waitsFor = res.waitFor; s.deadlock(t) {
			err = sqlError(pgport.DeadlockDetected, "deadlock detected")
		}
	}
	t.failed = t.failed || err != nil
	return res, err
}

func (t *transaction) setLockTimeout(value any) error {
	ms, err := strconv.ParseInt(value.(string), 10, 64)
	if err != nil {
		return sqlError("22023", "invalid value for parameter \"lock_timeout\": %q", value)
	}
	t.lockTimeout = time.Duration(ms) * time.Millisecond
	return nil
}

func (s *Server) migrationLock(t *transaction) (res result, err error) {
	if s.migrating != 0 && s.migrating != t.id {
		res.waitFor = s.migrating
		return res, nil
	}
	s.migrating = t.id
	return res, nil
}

func (s *Server) createTable(t *transaction) {
	if !s.table {
		t.changes.table, s.table = true, true
	}
}

func (s *Server) shapeText() string {
	switch {
	case s.shape != "":
		return s.shape
	case s.table:
		return pgport.ExpectedShape
	}
	return pgport.NoTable
}

// claim is INSERT … ON CONFLICT DO NOTHING. It waits for an open transaction that has inserted or
// deleted the key. Above read committed, a conflict with a row outside the snapshot is a
// serialization failure (manual, 13.2.2).
// findClaim counts the rows of a key that are committed, or that the transaction has inserted.
func (s *Server) findClaim(t *transaction, args []any) (rows int64) {
	for _, r := range s.rows {
		if r.event == args[0] && r.topic == args[1] && r.deleter != t.id && (r.inserter == 0 || r.inserter == t.id) {
			rows++
		}
	}
	return rows
}

func (s *Server) claim(t *transaction, args []any) (res result, err error) {
	if !s.table {
		return res, sqlError("42P01", "relation %q does not exist", pgport.Table)
	}
	event, topic := args[0].(string), args[1].(string)
	for _, r := range s.rows {
		if r.event != event || r.topic != topic || r.deleter == t.id {
			continue
		}
		switch {
		case r.inserter == t.id:
			return res, nil
		case r.inserter != 0:
			res.waitFor = r.inserter
			return res, nil
		case r.deleter != 0:
			res.waitFor = r.deleter
			return res, nil
		case r.commit > t.snapshot && (t.isolation == pgport.RepeatableRead || t.isolation == pgport.Serializable):
			return res, sqlError(pgport.SerializationFailure, "could not serialize access due to concurrent update")
		}
		return res, nil
	}
	// now() is when the transaction began
	r := &row{event: event, topic: topic, at: t.began, inserter: t.id}
	s.rows = append(s.rows, r)
	t.changes.inserted = append(t.changes.inserted, r)
	res.rows = 1
	if len(args) > 2 { // pgport.ClaimAndRestore
		err = t.setLockTimeout(args[2])
	}
	return res, err
}

// sweep deletes the oldest claims, skipping rows that other transactions have locked.
func (s *Server) sweep(t *transaction, args []any) (deleted int64) {
	limit := t.began.Add(-time.Duration(args[0].(int64)) * time.Microsecond)
	var old []*row
	for _, r := range s.rows {
		if r.inserter == 0 && r.deleter == 0 && r.at.Before(limit) {
			old = append(old, r)
		}
	}
	slices.SortStableFunc(old, func(a, b *row) int { return a.at.Compare(b.at) })
	for _, r := range old[:min(len(old), int(args[1].(int64)))] {
		r.deleter = t.id
		t.changes.deleted = append(t.changes.deleted, r)
		deleted++
	}
	return deleted
}

// deadlock reports whether the transaction is in a wait cycle.
func (s *Server) deadlock(t *transaction) bool {
	for at := t.waitsFor; at != 0; {
		if at == t.id {
			return true
		}
		i := slices.IndexFunc(s.open, func(o *transaction) bool { return o.id == at })
		if i < 0 {
			return false
		}
		at = s.open[i].waitsFor
	}
	return false
}

// timeOut fails a statement that waited for too long.
func (s *Server) timeOut(t *transaction) error {
	t.failed, t.waitsFor = true, 0
	return sqlError(pgport.LockNotAvailable, "canceling statement due to lock timeout")
}

// end closes a transaction. A failed one is rolled back even if commit is true.
func (s *Server) end(t *transaction, commit bool) error {
	i := slices.Index(s.open, t)
	if i < 0 {
		return nil
	}
	s.open = slices.Delete(s.open, i, i+1)
	if s.migrating == t.id {
		s.migrating = 0
	}
	if !commit || t.failed {
		s.undo(t.changes)
		if commit {
			return sqlError(pgport.InFailedTransaction, "commit unexpectedly resulted in rollback")
		}
		return nil
	}
	s.commits = append(s.commits, t.changes)
	for _, r := range t.changes.inserted {
		r.inserter, r.commit = 0, len(s.commits)
	}
	s.rows = slices.DeleteFunc(s.rows, func(r *row) bool { return slices.Contains(t.changes.deleted, r) })
	s.effects = append(s.effects, t.changes.effects...)
	return nil
}

// undo reverts the changes of a transaction.
func (s *Server) undo(c commit) {
	s.rows = slices.DeleteFunc(s.rows, func(r *row) bool { return slices.Contains(c.inserted, r) })
	for _, r := range c.deleted {
		r.deleter = 0
	}
	s.table, s.index = s.table && !c.table, s.index && !c.index
}

// Effects returns the number of committed effects for the key.
func (s *Server) Effects(key string) (count int) {
	for _, effect := range s.effects {
		if effect == key {
			count++
		}
	}
	return count
}

// Claimed reports whether the claim of an event is committed.
func (s *Server) Claimed(event, topic string) bool {
	return slices.ContainsFunc(s.rows, func(r *row) bool { return r.inserter == 0 && r.event == event && r.topic == topic })
}

// Foreign creates the table with a different schema, as another library might have.
func (s *Server) Foreign(shape string) { s.table, s.shape = true, shape }

// Lost lists what a failover rolled back, newest commit first.
type Lost struct {
	Claims  []Claim
	Effects []string
}

// Failover promotes a standby that lacks the last lostCommits commits. It never loses the creation
// of the table or its index. Open transactions are aborted.
func (s *Server) Failover(lostCommits int) (lost Lost) {
	for len(s.open) > 0 {
		_ = s.end(s.open[0], false)
	}
	for ; lostCommits > 0 && len(s.commits) > 0; lostCommits-- {
		last := s.commits[len(s.commits)-1]
		if last.table || last.index {
			break
		}
		s.commits = s.commits[:len(s.commits)-1]
		s.undo(last)
		s.rows = append(s.rows, last.deleted...)
		s.effects = s.effects[:len(s.effects)-len(last.effects)]
		lost.Effects = append(lost.Effects, last.effects...)
		for _, r := range last.inserted {
			lost.Claims = append(lost.Claims, Claim{r.event, r.topic, r.at})
		}
	}
	s.wake()
	return lost
}

// wake wakes all callers that wait for a transaction or a connection.
func (s *Server) wake() {
	for _, client := range s.clients {
		client.changed.Broadcast()
	}
}
