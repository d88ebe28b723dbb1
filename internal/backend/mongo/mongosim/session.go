package mongosim

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Session state makes a retried write apply only once. Each statement of a retryable write records
// its number in the oplog, so a new primary recognises the old one's writes unless they were rolled
// back. A statement that changed nothing leaves no entry, and runs again. Source: the drivers'
// specification "Retryable Writes"; src/mongo/db/session/session_txn_record.idl.

// Statement identifies one write in a session.
type Statement struct {
	Session string // the client's id of its session
	Number  int64  // txnNumber
	Place   int32  // index in the batch, from 0
	// InTransaction marks a write of a multi-document transaction, which is tracked as a whole.
	InTransaction bool
	// Point is the comment of a command in a transaction, by which an engine names its step.
	Point store.Point
}

// sessionState tracks a session's latest txnNumber.
type sessionState struct {
	number      int64
	statements  []Entry      // executed under number, sorted by Statement.Place
	transaction *Transaction // nil unless number is a transaction's
	committed   bool
}

func (s *Server) session(id string) *sessionState {
	if s.sessions == nil {
		s.sessions = map[string]*sessionState{}
	}
	if s.sessions[id] == nil {
		s.sessions[id] = &sessionState{number: -1}
	}
	return s.sessions[id]
}

// recordStatement updates the session state from an oplog entry.
func (s *Server) recordStatement(e *Entry) {
	m := s.session(e.Origin.Session)
	if e.Origin.Number != m.number {
		m.start(e.Origin.Number)
	}
	if e.Origin.InTransaction {
		m.committed = true
		return
	}
	at, _ := m.find(e.Origin.Place)
	m.statements = slices.Insert(m.statements, at, *e)
}

// find returns the position, or insertion point, of the statement with that batch index.
func (m *sessionState) find(index int32) (at int, found bool) {
	return slices.BinarySearchFunc(m.statements, index, func(e Entry, index int32) int { return cmp.Compare(e.Origin.Place, index) })
}

func (m *sessionState) start(number int64) {
	*m = sessionState{number: number}
}

// Executed returns the oplog entry of a statement's earlier execution, or nil if there was none. It
// fails if the session has moved on to another transaction, or if the server is a standalone.
func (s *Server) Executed(statement *Statement) (*Entry, error) {
	if s.options.Standalone {
		return nil, mongoerr.New(mongoerr.IllegalOperation, "Transaction numbers are only allowed on a replica set member or mongos")
	}
	m := s.session(statement.Session)
	switch {
	case statement.Number < m.number && m.transaction != nil:
		return nil, tooOld(statement.Number, m.number)
	case statement.Number < m.number:
		return nil, mongoerr.New(mongoerr.TransactionTooOld,
			"Retryable write with txnNumber %d is prohibited because a newer "+
				"retryable write with txnNumber %d has already started on this session.", statement.Number, m.number)
	case statement.Number > m.number:
		s.abortSessionTransaction(m)
		m.start(statement.Number)
	case m.transaction != nil || m.committed:
		return nil, mongoerr.New(50767+10, "Cannot run a retryable write with the txnNumber %d of a transaction", statement.Number)
	}
	i, found := m.find(statement.Place)
	if !found {
		return nil, nil
	}
	return &m.statements[i], nil
}

func (s *Server) abortSessionTransaction(m *sessionState) {
	if m.transaction != nil && !m.transaction.ended() {
		s.abort(m.transaction)
	}
}

// EndSession discards a session and aborts its open transaction, if any. A later retry of one of
// its writes counts as a new write.
func (s *Server) EndSession(id string) {
	if m := s.sessions[id]; m != nil {
		s.abortSessionTransaction(m)
		delete(s.sessions, id)
	}
}

// KillTransactions aborts all transactions, as killAllSessions does.
func (s *Server) KillTransactions() {
	for len(s.open) > 0 {
		s.abort(s.open[0])
	}
}

// Repeat reconstructs the outcome of an already executed statement from its oplog entry.
func (s *Server) Repeat(e *Entry, request *Request) (Outcome, error) {
	var o Outcome
	switch e.Operation {
	case Insert:
		o.Inserted, o.Upserted, o.Created = 1, orNull(e.ID), orNull(e.ID)
	case Delete:
		o.Matched, o.Existing = 1, true
	default:
		o.Matched, o.Modified, o.Existing = 1, 1, true
	}
	if request.Kind != store.FindAndModify {
		return o, nil
	}
	o.Document = e.Before
	if !request.ReturnBefore && e.Operation != Delete {
		o.Document = e.After
	}
	return o, nil // a server does not apply the projection again
}
