package mongosim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Transactions have snapshot isolation and see their own writes. If two write the same document,
// the first writer wins and the other fails at once with WriteConflict. Writes outside transactions
// wait instead. A transaction's writes become visible atomically at commit. Source: manual,
// "Transactions", and "Production Considerations", "In-progress Transactions and Write Conflicts".

// Transaction is a multi-document transaction.
type Transaction struct {
	// ReadConcern is the level that the client requested. The model does not use it.
	ReadConcern string

	view
	session string
	number  int64
	entries []Entry
	removed []*record // one per Delete entry, in order
	state   transactionState
	expires time.Time
	commit  bson.Timestamp
}

type transactionState uint8

const (
	inProgress transactionState = iota
	committed
	aborted
)

// TransactionLifetime is the default time limit of a transaction. Source: manual,
// transactionLifetimeLimitSeconds.
const TransactionLifetime = 60 * time.Second

// TransactionLifetime is how long a transaction may last on this server.
func (s *Server) TransactionLifetime() time.Duration { return cmp.Or(s.lifetime, TransactionLifetime) }

// SetTransactionLifetime sets the time limit of transactions that begin from now on.
func (s *Server) SetTransactionLifetime(lifetime time.Duration) { s.lifetime = lifetime }

func (t *Transaction) ended() bool { return t.state != inProgress }

func (t *Transaction) endedError() error {
	return t.endedErrorf("Transaction with { txnNumber: %d } has been aborted.")
}

// endedErrorf returns the error for a statement of an ended transaction. format is the message if
// it was aborted.
func (t *Transaction) endedErrorf(format string) error {
	if t.state == committed {
		return mongoerr.New(mongoerr.TransactionCommitted, "Transaction with { txnNumber: %d } has been committed.", t.number)
	}
	return transient(mongoerr.New(mongoerr.NoSuchTransaction, format, t.number))
}

// Begin starts the transaction with the given number in a session, aborting any earlier one.
func (s *Server) Begin(now time.Time, session string, number int64) (*Transaction, error) {
	s.now = now
	s.expireTransactions()
	if s.options.Standalone {
		return nil, mongoerr.New(mongoerr.IllegalOperation, "Transaction numbers are only allowed on a replica set member or mongos")
	}
	if err := s.checkRole(true, false); err != nil {
		return nil, transient(err)
	}
	m := s.session(session)
	switch {
	case number < m.number:
		return nil, tooOld(number, m.number)
	case number == m.number:
		if m.transaction == nil || m.transaction.state != aborted || len(m.statements) > 0 {
			return nil, mongoerr.New(50911,
				"Cannot start a transaction at given transaction number %d a transaction with the same number is in state %s",
				number, m.describe())
		}
	}
	s.abortSessionTransaction(m)
	m.start(number)
	t := &Transaction{view: *s.viewAt(s.oplog.length), session: session, number: number, expires: now.Add(s.TransactionLifetime())}
	m.transaction, s.open = t, append(s.open, t)
	return t, nil
}

// tooOld omits the session's ID, which a real server names. The driver generates that ID at random,
// so the same plan would give different journals.
func tooOld(number, newest int64) error {
	return mongoerr.New(mongoerr.TransactionTooOld,
		"Cannot start transaction with { txnNumber: %d } because a newer transaction "+
			"with txnNumber %d has already started on this session.", number, newest)
}

func (m *sessionState) describe() string {
	switch {
	case m.transaction == nil && !m.committed:
		return "None"
	case m.committed:
		return "TransactionCommitted"
	case m.transaction.state == aborted:
		return "TransactionAborted"
	}
	return "TransactionInProgress"
}

// Continue returns the transaction of a session for its next statement.
func (s *Server) Continue(now time.Time, session string, number int64) (*Transaction, error) {
	s.now = now
	s.expireTransactions()
	if s.options.Standalone {
		return nil, mongoerr.New(mongoerr.IllegalOperation, "Transaction numbers are only allowed on a replica set member or mongos")
	}
	m := s.session(session)
	switch {
	case number < m.number:
		return nil, tooOld(number, m.number)
	case number > m.number || m.transaction == nil && !m.committed:
		return nil, transient(mongoerr.New(mongoerr.NoSuchTransaction,
			"Given transaction number %d does not match any in-progress transactions. "+
				"The active transaction number is %d", number, m.number))
	case m.committed:
		return &Transaction{session: session, number: number, state: committed, commit: s.LastWrite()}, nil
	}
	return m.transaction, nil
}

// Commit makes the transaction's writes visible. It is idempotent.
func (s *Server) Commit(now time.Time, t *Transaction) error {
	s.now = now
	if t.state == committed {
		return nil
	}
	if err := s.checkRole(true, false); err != nil {
		return err
	}
	if t.ended() {
		return t.endedError()
	}
	if err := s.checkCreateConflict(t); err != nil {
		s.abort(t)
		return err
	}
	if len(t.entries) > 0 {
		t.commit = s.tick()
	}
	for i := range t.entries {
		e := t.entries[i]
		e.Time, e.Index = t.commit, uint32(i)
		if err := s.catalog.apply(&e, s.options.Seed); err != nil {
			panic("mongosim: a transaction cannot be committed: " + err.Error())
		}
		s.append(e)
	}
	t.state = committed
	s.session(t.session).committed = true
	s.close(t)
	return nil
}

// checkCreateConflict fails a commit that creates a collection which another client has created
// since the transaction began. Source: src/mongo/db/catalog/collection_catalog.cpp,
// ensureCollectionIsNew, which commitTransaction calls.
func (s *Server) checkCreateConflict(t *Transaction) error {
	for i := range t.entries {
		if e := &t.entries[i]; e.Operation == Create && s.catalog.lookup(e.Database, e.Collection) != nil {
			return writeConflict(fmt.Sprintf("Collection namespace '%s.%s' is already in use.", e.Database, e.Collection))
		}
	}
	return nil
}

// checkCatalogUnchanged refuses a transaction's write to a collection that was dropped,
// renamed or altered after the transaction's snapshot.
func (s *Server) checkCatalogUnchanged(database, name string) error {
	if s.transaction == nil || s.isBefore(V70) {
		return nil
	}

	for i := s.transaction.position; i < s.oplog.length; i++ {
		if e := s.oplog.at(i); e.affects(database, name) && !e.isDocumentWrite() {
			if e.Operation == Create {
				return nil // the transaction creates it too, and the commit conflicts
			}
			return writeConflict(fmt.Sprintf(
				"Unable to write to collection '%s.%s' due to catalog changes", database, name))
		}
	}
	return nil
}

// Abort ends the transaction and discards its writes.
func (s *Server) Abort(now time.Time, t *Transaction) error {
	s.now = now
	if t.ended() {
		return t.endedError()
	}
	s.abort(t)
	return nil
}

func (s *Server) abort(t *Transaction) {
	if !t.ended() {
		t.state = aborted
		s.close(t)
	}
}

func (s *Server) close(t *Transaction) {
	s.keepCopies(t)
	t.copies, t.entries, t.removed = catalog{}, nil, nil
	for i, other := range s.open {
		if other == t {
			s.open = append(s.open[:i:i], s.open[i+1:]...)
			return
		}
	}
}

// ExpireTransactions aborts the transactions that have exceeded their lifetime.
func (s *Server) ExpireTransactions(now time.Time) {
	s.now = now
	s.expireTransactions()
}

// UntilExpiry is how long the oldest open transaction has left.
func (s *Server) UntilExpiry(now time.Time) time.Duration {
	left := s.TransactionLifetime()
	for _, t := range s.open {
		left = min(left, t.expires.Sub(now))
	}
	return max(0, left)
}

func (s *Server) expireTransactions() {
	for i := 0; i < len(s.open); {
		if s.open[i].expires.After(s.now) {
			i++
		} else {
			s.abort(s.open[i])
		}
	}
}

const labelTransient = store.LabelTransientTransaction

const documentConflictReason = "Write conflict during plan execution and yielding is disabled."

func writeConflict(reason string) error {
	return transient(mongoerr.New(mongoerr.WriteConflict,
		"Caused by :: %s :: Please retry your operation or multi-document transaction.", reason))
}

// codeNotInTransaction is OperationNotSupportedInTransaction.
const codeNotInTransaction = 263

// checkIndexBuildAllowed lets a transaction build indexes only on an empty collection that it
// created itself. Requesting existing indexes is always allowed. Source: manual, "Transactions",
// "Create Collections and Indexes in a Transaction"; the order of the checks follows
// src/mongo/db/commands/create_indexes.cpp.
func (s *Server) checkIndexBuildAllowed(database string, request *Request) error {
	if s.transaction == nil {
		return nil
	}
	c := s.lookup(database, request.Collection)
	if c == nil || !c.lacksAny(request.Indexes) {
		return nil
	}
	problem := ""
	switch {
	case !s.transaction.created(c):
		problem = "existing"
	case c.size > 0:
		problem = "non-empty"
	default:
		return nil
	}
	return mongoerr.New(codeNotInTransaction,
		"Cannot create new indexes on %s collection %s in a multi-document transaction.", problem, c.namespace())
}

// lacksAny reports whether any of the indexes is missing. It returns false for an invalid
// definition, which createIndexes reports.
func (c *collection) lacksAny(definitions []store.Index) bool {
	for _, definition := range definitions {
		definition, err := checkDefinition(definition)
		if err != nil {
			return false
		}
		if exists, err := checkIndexConflict(c.indexes, newIndexSpec(definition)); err != nil {
			return false
		} else if !exists {
			return true
		}
	}
	return false
}

func (t *Transaction) created(c *collection) bool {
	return slices.ContainsFunc(t.entries, func(e Entry) bool {
		return e.Operation == Create && e.Database == c.database && e.Collection == c.name
	})
}

// checkWriteConflict rejects a write that conflicts with another transaction. after is nil for a
// delete.
func (s *Server) checkWriteConflict(c *collection, id any, after bson.D) error {
	t := s.transaction
	if t == nil && len(s.open) == 0 {
		return nil
	}
	for _, other := range s.open {
		if other != t && other.conflictsWith(c, id, after) {
			if t == nil {
				return ErrBlocked
			}
			return writeConflict(documentConflictReason)
		}
	}
	if t == nil {
		return nil
	}
	if err := s.checkNotCapped(c); err != nil {
		return err
	}
	for i := t.position; i < s.oplog.length; i++ {
		if e := s.oplog.at(i); e.ID != nil && e.Collection == c.name && e.Database == c.database && bsonval.Equal(e.ID, id) {
			return writeConflict(documentConflictReason)
		}
	}
	if after != nil && s.keyCommittedSince(t, c, id, after) {
		return writeConflict(documentConflictReason)
	}
	return nil
}

// conflictsWith reports whether the transaction has written the document, or one with the same key
// in a unique index.
func (t *Transaction) conflictsWith(c *collection, id any, after bson.D) bool {
	for i := range t.entries {
		e := &t.entries[i]
		if e.Collection != c.name || e.Database != c.database || e.ID == nil {
			continue
		}
		if bsonval.Equal(e.ID, id) {
			return true
		}
		for _, x := range c.indexes {
			if after != nil && e.After != nil && x.unique() && !x.isID() && x.sharesKey(after, e.After) {
				return true
			}
		}
	}
	return false
}

// keyCommittedSince reports whether a document that was committed after the transaction began has a
// key of the new one in a unique index.
func (s *Server) keyCommittedSince(t *Transaction, c *collection, id any, after bson.D) bool {
	for i := t.position; i < s.oplog.length; i++ {
		e := s.oplog.at(i)
		if e.After == nil || e.Collection != c.name || e.Database != c.database || bsonval.Equal(e.ID, id) {
			continue
		}
		for _, x := range c.indexes {
			if x.unique() && !x.isID() && x.sharesKey(after, e.After) {
				return true
			}
		}
	}
	return false
}

// sharesKey reports whether two documents have a key in common.
func (x *index) sharesKey(a, b bson.D) bool {
	one, err := x.keysOf(a)
	if err != nil {
		return false
	}
	other, err := x.keysOf(b)
	if err != nil {
		return false
	}
	common := false
	one.each(func(key string) { other.each(func(o string) { common = common || key == o }) })
	return common
}
