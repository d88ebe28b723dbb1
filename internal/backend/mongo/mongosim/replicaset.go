package mongosim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// ReplicaSet is a group of servers that replicate the primary's oplog. It is passive: a simulation,
// or the wire server, decides when a member replicates, is elected or is isolated, and so chooses
// the failures:
//
//   - between a write and Replicate, the write is acknowledged by the primary alone (w: 1), and
//     secondaries are stale;
//   - StepDown leaves the set without a primary until Elect;
//   - Isolate and Elect create a second primary. The old one keeps serving until StepDown, Heal, or
//     a message from the new one. Its writes since are rolled back when it replicates again.
//
// It is not safe for concurrent use, and neither are its servers.
//
// Source: manual, "Replica Set Elections", "Rollbacks During Replica Set Failover". The commit
// point and the election rule follow MongoDB's protocol pv1 (src/mongo/db/repl/README.md).
type ReplicaSet struct {
	name     string
	members  []*Server
	term     int64
	isolated []bool // members that the others cannot reach
}

// Errors of the replica set.
var (
	ErrNoMajority   = errors.New("mongosim: no majority of the members can be reached")
	ErrNotElectable = errors.New("mongosim: the candidate's oplog is behind that of a voter")
)

// NewReplicaSet returns a set with the given number of members. The first is the primary.
func NewReplicaSet(options Options, members int) *ReplicaSet {
	options.Standalone = false
	set := &ReplicaSet{name: cmp.Or(options.Name, replicaSetName), term: 1, isolated: make([]bool, members)}
	for i := range members {
		s := New(options)
		s.set, s.member = set, i
		if i > 0 {
			s.role = secondary
		}
		set.members = append(set.members, s)
	}
	return set
}

// Members returns the servers.
func (r *ReplicaSet) Members() []*Server { return r.members }

// Primary returns the primary of the current term, or nil. It never returns a stale primary.
func (r *ReplicaSet) Primary() *Server {
	for _, s := range r.members {
		if s.role == primary && s.term == r.term {
			return s
		}
	}
	return nil
}

func (r *ReplicaSet) check(member int) {
	if member < 0 || member >= len(r.members) {
		panic(fmt.Sprintf("mongosim: member %d of a set of %d", member, len(r.members)))
	}
}

// Isolate partitions a member from the others. Clients still reach it.
func (r *ReplicaSet) Isolate(member int) { r.check(member); r.isolated[member] = true }

// Heal reconnects a member. A stale primary learns of the new term and steps down.
func (r *ReplicaSet) Heal(now time.Time, member int) {
	r.check(member)
	r.isolated[member] = false
	for i, s := range r.members {
		if !r.isolated[i] && s.role == primary && s.term < r.term {
			s.stepDown(now)
		}
	}
	r.advanceCommitPoints()
}

// StepDown makes a member a secondary and aborts its open transactions. A real primary does so on
// request, or after an election timeout without contact to a majority.
func (r *ReplicaSet) StepDown(now time.Time, member int) {
	r.check(member)
	r.members[member].stepDown(now)
}

func (s *Server) stepDown(now time.Time) {
	s.now = now
	s.KillTransactions()
	if s.role == primary {
		s.role = secondary
		s.stateChanges++
	}
}

// Elect makes a member the primary of a new term. It fails if it cannot reach a majority of members
// whose oplogs are not ahead of its own. Other reachable primaries step down.
func (r *ReplicaSet) Elect(now time.Time, candidate int) error {
	r.check(candidate)
	if r.isolated[candidate] && len(r.members) > 1 {
		return ErrNoMajority
	}
	c := r.members[candidate]
	votes, reached := 0, 0
	for i, s := range r.members {
		if i != candidate && r.isolated[i] {
			continue
		}
		reached++
		if !s.isAheadOf(c) {
			votes++
		}
	}
	switch majority := len(r.members)/2 + 1; {
	case reached < majority:
		return ErrNoMajority
	case votes < majority:
		return ErrNotElectable
	}
	r.term++
	for i, s := range r.members {
		if i != candidate && !r.isolated[i] {
			s.stepDown(now)
		}
	}
	c.now, c.role, c.term = now, primary, r.term
	c.stateChanges++
	c.log(Entry{Operation: Noop})
	r.advanceCommitPoints()
	return nil
}

// isAheadOf compares the last entries of two oplogs, by term and then by position.
func (s *Server) isAheadOf(o *Server) bool {
	mine, theirs := s.lastTerm(), o.lastTerm()
	return mine > theirs || mine == theirs && s.oplog.length > o.oplog.length
}

func (s *Server) lastTerm() int64 {
	if s.oplog.length == 0 {
		return 0
	}
	return s.oplog.last().Term
}

// Replicate rolls back a member's entries that the primary lacks, then applies up to limit entries
// from the primary (all if limit is negative). It returns the number applied and the entries rolled
// back, oldest first. It does nothing without a reachable primary.
func (r *ReplicaSet) Replicate(now time.Time, member, limit int) (applied int, rolledBack []Entry) {
	r.check(member)
	s, source := r.members[member], r.Primary()
	if source == nil || s == source || r.isolated[member] || r.isolated[source.member] {
		return 0, nil
	}
	if s.role == primary {
		s.stepDown(now)
	}
	s.now, s.term = now, source.term
	common := commonLength(&s.oplog, &source.oplog)
	rolledBack = s.rollBack(common)
	for s.oplog.length < source.oplog.length && (limit < 0 || applied < limit) {
		s.applyEntry(*source.oplog.at(s.oplog.length))
		applied++
	}
	r.advanceCommitPoints()
	return applied, rolledBack
}

// ReplicateAll brings every reachable member up to date.
func (r *ReplicaSet) ReplicateAll(now time.Time) {
	for i := range r.members {
		r.Replicate(now, i, -1)
	}
}

// commonLength returns the length of the common prefix of two oplogs. If two entries have the same
// position and term, the logs are identical up to there.
func commonLength(a, b *oplog) int {
	n := min(a.length, b.length)
	for n > 0 && a.at(n-1).Term != b.at(n-1).Term {
		n--
	}
	return n
}

// applyEntry applies an oplog entry and appends it to the server's own oplog.
func (s *Server) applyEntry(e Entry) {
	if err := s.catalog.apply(&e, s.options.Seed); err != nil {
		panic("mongosim: a member cannot apply an entry of the oplog: " + err.Error())
	}
	if e.Time.After(s.clusterTime) {
		s.clusterTime = e.Time
	}
	if added := s.oplog.add(e); e.Origin != nil {
		s.recordStatement(added)
	}
}

// rollBack truncates the oplog to length, and rebuilds the data by replaying it.
func (s *Server) rollBack(length int) []Entry {
	if length == s.oplog.length {
		return nil
	}
	if s.oplog.first > 0 {
		panic("mongosim: a server whose oplog was trimmed cannot roll back")
	}
	undone, old := slices.Clone(s.oplog.since(length)), s.oplog
	s.catalog, s.sessions, s.oplog, s.majority = catalog{}, nil, oplog{}, nil
	for n := range length {
		s.applyEntry(*old.at(n))
	}
	s.stateChanges++
	return undone
}

// advanceCommitPoints moves the primary's commit point to the newest majority-replicated entry, if
// that is of the current term. Reachable members follow.
func (r *ReplicaSet) advanceCommitPoints() {
	p := r.Primary()
	if p == nil || r.isolated[p.member] && len(r.members) > 1 {
		return
	}
	lengths := make([]int, 0, len(r.members))
	for _, s := range r.members {
		lengths = append(lengths, commonLength(&s.oplog, &p.oplog))
	}
	slices.Sort(lengths)
	n := lengths[(len(lengths)-1)/2] // replicated to a majority
	if n > p.committed && p.oplog.at(n-1).Term == p.term {
		p.committed = n
	}
	for i, s := range r.members {
		if !r.isolated[i] {
			s.committed = max(s.committed, min(p.committed, commonLength(&s.oplog, &p.oplog)))
		}
	}
}

// Replicated counts the members that have the first n entries of a server's oplog.
func (s *Server) Replicated(n int) int {
	if s.set == nil {
		return 1
	}
	count := 0
	for i, o := range s.set.members {
		if o == s || !s.set.isolated[i] && !s.set.isolated[s.member] && commonLength(&o.oplog, &s.oplog) >= n {
			count++
		}
	}
	return count
}

// MajorityCommitted reports whether the first n entries of the oplog can no longer be rolled back,
// as far as this server knows.
func (s *Server) MajorityCommitted(n int) bool { return s.CommittedLen() >= n }

// CommittedLen returns the server's commit point: the number of oplog entries that it knows cannot
// be rolled back.
func (s *Server) CommittedLen() int {
	if s.set == nil || len(s.set.members) == 1 {
		return s.oplog.length
	}
	return s.committed
}

// StateChanges counts the events that make a client rediscover the server: elections, step-downs
// and rollbacks.
func (s *Server) StateChanges() int64 { return s.stateChanges }

// Set returns the replica set of the server, or nil for a standalone.
func (s *Server) Set() *ReplicaSet { return s.set }

// Member returns the server's index in its set.
func (s *Server) Member() int { return s.member }

type role uint8

const (
	primary role = iota
	secondary
)

// IsPrimary reports whether the server considers itself the primary.
func (s *Server) IsPrimary() bool { return s.role == primary }

// checkRole rejects primary-only operations on a secondary. Codes: the drivers' specification
// "Server Discovery and Monitoring".
func (s *Server) checkRole(writes, secondaryOK bool) error {
	switch {
	case s.role == primary:
		return nil
	case writes:
		return mongoerr.New(mongoerr.NotWritablePrimary, "not primary")
	case !secondaryOK:
		return mongoerr.New(mongoerr.NotPrimaryNoSecondaryOk, "not primary and secondaryOk=false")
	}
	return nil
}

// transient labels err TransientTransactionError, which lets the client retry the transaction.
func transient(err error) error {
	if serverErr, ok := errors.AsType[*store.Error](err); ok && !serverErr.HasLabel(labelTransient) {
		serverErr.Labels = append(serverErr.Labels, labelTransient)
	}
	return err
}
