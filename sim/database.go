package sim

// MongoDB as a backend of the world: its calls, its TTL monitor, and its writes in the journal.

import (
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// database is the peer of Stores.
var database = &world.Peer{
	Lost: store.ErrUnknownOutcome,
	Refused: func(kind string) error {
		return &store.Error{Code: codeUnauthorized, CodeName: "Unauthorized", Message: "not authorized on " + Database + " to execute " + kind}
	},
	Conflict: &store.Error{
		Code: codeWriteConflict, CodeName: "WriteConflict",
		Message: "Caused by :: Write conflict during plan execution and yielding is disabled.",
	},
	Down:    func(w *world.World) bool { return worldOf(w).leaderless },
	Wrote:   func(w *world.World, by world.Author) { worldOf(w).recordWrites(by) },
	Latency: slowReply, Defer: applyWithGap, Overload: overloadError,
}

// codeWriteConflict is returned when MongoDB stops retrying a conflicting write (manual, "Error
// Codes").
const codeWriteConflict = 112

// codeUnauthorized is returned when a privilege is missing (manual, "Error Codes"). A revoked
// privilege models a failure that affects one step but not the next.
const codeUnauthorized = 13

// Model returns the database for inspection: the primary, if it is a replica set.
func (w *World) Model() *mongosim.Server { return w.model }

// Insert puts a document into the database before the run. It is there when the first process
// starts.
func (w *World) Insert(collection string, document bson.D) error {
	_, err := w.model.Run(w.ServerNow(), Database, store.Command{
		Kind: store.Insert, Collection: collection, Documents: []bson.D{document},
	})
	return err
}

// ttlInterval is the pause between passes of MongoDB's TTL monitor (manual, "TTL Indexes": every 60
// seconds).
const ttlInterval = 60 * time.Second

// expire is a round of the TTL monitor.
func (w *World) expire() {
	if w.mongo.ttlPauses == 0 {
		w.ExpireNow()
	}
}

// ExpireNow is one pass of the TTL monitor. It is called from inside a task.
func (w *World) ExpireNow() {
	if due, ok := w.model.NextExpiry(); ok && due.Before(w.ServerNow()) {
		w.model.ExpireTTL(w.ServerNow())
		w.recordWrites(noAuthor)
	}
}

// noAuthor marks writes by the database itself and by operators.
var noAuthor = world.Author{}

// recordWrites records the writes that were majority-committed since the last call. Writes applied
// since then are attributed to by.
func (w *World) recordWrites(by world.Author) {
	w.replicate()
	if length := w.model.OplogLen(); w.set == nil && length == w.applied && length == w.feedOplogPosition {
		return // nothing was written
	}
	w.feedOplogPosition = w.model.OplogLen()
	entries, committed := w.model.OplogSince(w.applied), w.model.CommittedLen()-w.applied
	for i := range entries[:committed] {
		w.recordWrite(w.authorOf(i, by), &entries[i])
	}
	if len(entries) > len(w.authors) {
		w.core.Changed()
	}
	w.applied += committed
	w.trackAuthors(committed, len(entries)-committed, by)
	w.wakeFeeds()
}

func (w *World) recordWrite(by world.Author, entry *mongosim.Entry) {
	kind := journal.Wrote
	switch {
	case entry.Expired:
		kind = journal.Expired
	case entry.After == nil && entry.Before != nil:
		kind = journal.Deleted
	case entry.After == nil:
		return // a collection was created or dropped
	}
	write := w.journal.Write(journal.Write{
		Point: pointOfWrite(by, entry), Collection: entry.Collection, Key: keyText(entry.ID), Document: entry.After,
	})
	w.core.Record(journal.Event{Kind: kind, Process: by.Process, Task: by.Task, Data: write})
	w.noteWrite(write)
	w.recordDocumentEffect(by, entry)
}

// pointOfWrite returns the point of the command that made a write visible, which in a transaction
// is the commit. An operator's step keeps its own point there, because the invariants must tell it
// from the transaction's other writes.
func pointOfWrite(by world.Author, entry *mongosim.Entry) string {
	if entry.Origin != nil && protocol.IsOperatorStep(entry.Origin.Point) {
		return string(entry.Origin.Point)
	}
	return by.Point
}

func keyText(id any) string {
	if text, ok := id.(string); ok {
		return text
	}
	return fmt.Sprint(id)
}

// Members returns the size of the replica set, or 0 for a single server.
func (w *World) Members() int {
	if w.set == nil {
		return 0
	}
	return members
}
