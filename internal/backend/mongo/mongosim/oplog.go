package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Operation is the type of an oplog entry.
type Operation string

// The operations. Except for Noop, they are also the operationType of their change events.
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

// Entry is one applied write. Its documents must not be modified. A standalone keeps entries too,
// so that a simulation can observe its writes.
type Entry struct {
	Time bson.Timestamp
	// Index orders the entries of a transaction or batch, which share one Time.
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

func (e *Entry) affects(database, name string) bool {
	return e.Database == database && e.Collection == name ||
		e.Operation == Rename && e.Detail.Database == database && e.Detail.Collection == name
}

func (e *Entry) isDocumentWrite() bool { return e.Before != nil || e.After != nil }

// Detail holds the operation-specific fields of an Entry.
type Detail struct {
	Indexes              []store.Index // that were created, dropped, or changed
	Settings             settings      // the collection's new settings
	Database, Collection string        // Rename: the new name
	Replaced             bool          // Rename: another collection had that name
	Whole                [][]string    // Update: paths of documents and arrays that were overwritten whole
}

// log records an applied write in the oplog, or in its transaction.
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
		s.recordStatement(added)
	}
}

// OplogLen returns the number of entries.
func (s *Server) OplogLen() int { return s.oplog.length }

// OplogSince returns the entries from position n on. They may alias the oplog, and must not be
// modified.
func (s *Server) OplogSince(n int) []Entry { return s.oplog.since(n) }

// ForgetHistory simulates an oplog rollover: change streams and resume tokens before entry n fail.
// OplogSince still returns those entries.
func (s *Server) ForgetHistory(n int) { s.historyStart = min(max(s.historyStart, n), s.oplog.length) }

// Trim drops all but about the newest keep oplog entries, to bound the memory of a long-running
// server. It keeps uncommitted entries and those that open transactions need. Change streams and
// snapshots that reach further back fail, and so does a rollback, which needs the whole oplog.
func (s *Server) Trim(keep int) {
	n := min(s.oplog.length-keep, s.CommittedLen()-1)
	for _, t := range s.open {
		n = min(n, t.position)
	}
	if s.oplog.trim(n); s.oplog.first > 0 {
		// Searches for an earlier time end at the first retained entry, so it must count as lost.
		s.ForgetHistory(s.oplog.first + 1)
	}
}

// firstAfter returns the position of the first entry later than (t, index).
func (s *Server) firstAfter(t bson.Timestamp, index uint32) int {
	return s.oplog.search(func(e *Entry) bool { return e.Time.After(t) || e.Time.Equal(t) && e.Index > index })
}

// firstAtOrAfter returns the position of the first entry at or after t.
func (s *Server) firstAtOrAfter(t bson.Timestamp) int {
	return s.oplog.search(func(e *Entry) bool { return !e.Time.Before(t) })
}

// LastWrite is the time of the newest entry.
func (s *Server) LastWrite() bson.Timestamp {
	if s.oplog.length == 0 {
		return bson.Timestamp{}
	}
	return s.oplog.last().Time
}

// EverCreated reports whether the collection was ever created, even if it was dropped since.
func (s *Server) EverCreated(database, name string) bool {
	creates := func(e *Entry) bool {
		return (e.Operation == Create || e.Operation == Rename) && e.affects(database, name)
	}
	for i := s.oplog.first; i < s.oplog.length; i++ {
		if creates(s.oplog.at(i)) {
			return true
		}
	}
	return slices.ContainsFunc(s.oplog.created, func(e Entry) bool { return creates(&e) })
}
