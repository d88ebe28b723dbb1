package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Operation says what an oplog entry did.
type Operation string

// The operations. But for Noop they are also the operationType of their change events.
const (
	Insert        Operation = "insert"
	Update        Operation = "update"
	Replace       Operation = "replace"
	Delete        Operation = "delete"
	Create        Operation = "create" // a collection
	Modify        Operation = "modify" // a collection, or its indexes, by collMod
	CreateIndexes Operation = "createIndexes"
	DropIndexes   Operation = "dropIndexes"
	Rename        Operation = "rename"
	Drop          Operation = "drop" // a collection
	DropDatabase  Operation = "dropDatabase"
	Noop          Operation = "noop" // a new primary's first entry
)

// Entry is one applied write. Its documents must not be changed. A standalone keeps entries too:
// they are how a simulation sees what was done.
type Entry struct {
	Time bson.Timestamp
	// place among the entries with the same time, which a transaction or a batch makes
	Index                uint32
	Term                 int64 // of the primary that made it
	Wall                 bson.DateTime
	Operation            Operation
	Database, Collection string
	ID                   any
	Before, After        bson.D     // whole documents; nil where there is none
	Expired              bool       // deleted by the TTL monitor
	Overwritten          bool       // deleted to make room in a capped collection
	Piped                bool       // updated by a pipeline
	Images               bool       // change streams may show Before and After
	Origin               *Statement // of a retryable write or a transaction; otherwise nil
	Detail               *Detail    // of operations on collections and indexes, and of some updates
}

func (e *Entry) concerns(database, name string) bool {
	return e.Database == database && e.Collection == name ||
		e.Operation == Rename && e.Detail.Database == database && e.Detail.Collection == name
}

func (e *Entry) onDocument() bool { return e.Before != nil || e.After != nil }

// Detail is what an operation did that neither names nor documents tell.
type Detail struct {
	Indexes              []store.Index // that were created, dropped, or changed
	Settings             settings      // that the collection has now
	Database, Collection string        // Rename: the new name
	Replaced             bool          // Rename: another collection had that name
	Whole                [][]string    // Update: the paths of documents and arrays that operators have written as a whole
}

// log records a write that has been carried out: in the oplog, or in the transaction that it
// belongs to.
func (s *Server) log(e Entry) {
	if s.statement != nil && (e.ID != nil || s.statement.InTransaction) {
		e.Origin = s.statement
	}
	if t := s.transaction; t != nil {
		t.entries = append(t.entries, e)
		return
	}
	s.assignTime(&e)
	s.append(e)
}

func (s *Server) append(e Entry) {
	e.Wall, e.Term = bson.NewDateTimeFromTime(s.now), s.term
	if added := s.oplog.add(e); e.Origin != nil {
		s.remember(added)
	}
}

// OplogLen returns the number of entries.
func (s *Server) OplogLen() int { return s.oplog.length }

// OplogSince returns the entries from number n on. They may be the server's own, and must not be
// changed.
func (s *Server) OplogSince(n int) []Entry { return s.oplog.since(n) }

// ForgetHistory makes change streams and resume tokens that have not yet seen entry n fail, as when
// a server has overwritten the oldest part of its oplog. OplogSince still has them.
func (s *Server) ForgetHistory(n int) { s.history = min(max(s.history, n), s.oplog.length) }

// Trim drops all but about the newest entries of the oplog, so that a server can run for long. What
// is committed on all members, and what no open transaction began before, can go. A change stream
// or snapshot that goes back further fails, and so does a rollback, which needs the whole oplog.
func (s *Server) Trim(keep int) {
	n := min(s.oplog.length-keep, s.CommittedLen()-1)
	for _, t := range s.open {
		n = min(n, t.position)
	}
	if s.oplog.trim(n); s.oplog.first > 0 {
		// one is left before it: who asks for an earlier time is led there
		s.ForgetHistory(s.oplog.first + 1)
	}
}

// after returns the number of the first entry later than the time, or than the one with the index
// at that time.
func (s *Server) after(t bson.Timestamp, index uint32) int {
	return s.oplog.search(func(e *Entry) bool { return e.Time.After(t) || e.Time.Equal(t) && e.Index > index })
}

// from returns the number of the first entry at the time or later.
func (s *Server) from(t bson.Timestamp) int {
	return s.oplog.search(func(e *Entry) bool { return !e.Time.Before(t) })
}

// LastWrite is the time of the newest entry.
func (s *Server) LastWrite() bson.Timestamp {
	if s.oplog.length == 0 {
		return bson.Timestamp{}
	}
	return s.oplog.last().Time
}

// EverCreated reports whether the server has created such a collection, even if it is gone now.
func (s *Server) EverCreated(database, name string) bool {
	creates := func(e *Entry) bool {
		return (e.Operation == Create || e.Operation == Rename) && e.concerns(database, name)
	}
	for i := s.oplog.first; i < s.oplog.length; i++ {
		if creates(s.oplog.at(i)) {
			return true
		}
	}
	return slices.ContainsFunc(s.oplog.created, func(e Entry) bool { return creates(&e) })
}
