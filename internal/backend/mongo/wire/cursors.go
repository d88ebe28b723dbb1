package wire

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Limits of MongoDB 8.0. Source: the manual's "MongoDB Limits and Thresholds".
const (
	maxDocumentSize   = 16 * 1024 * 1024
	maxWriteBatchSize = 100_000
	// maxReplySize is the size limit of internal documents, which may wrap user documents. Source:
	// BSONObjMaxInternalSize in src/mongo/bson/util/builder.h.
	maxReplySize = maxDocumentSize + 16*1024
)

const (
	// firstBatch is the default size of a find's first batch. Source: manual, "Cursor Batches".
	firstBatch = 101
	// maxBatchBytes bounds a batch, since it must fit into a reply.
	maxBatchBytes = maxDocumentSize
	// defaultAwait is how long a getMore on a change stream waits by default. Source: manual,
	// "getMore", maxTimeMS.
	defaultAwait = time.Second
)

// cursor is what a client has not fetched yet: the rest of a find, or a change stream. It lasts
// until it is exhausted or killed; unlike a server, this one does not close idle cursors.
type cursor struct {
	node      *node // the owner; other members do not know the cursor
	namespace string
	rest      []bson.D
	scan      *mongosim.Cursor // produces the documents after rest, or nil
	short     bool             // opened with Choices.ShortBatches
	handle    *mongosim.Handle // the collection whose drop or rename kills the cursor, or nil
	stream    Events
	failure   error // the stream's error, deferred until earlier events were sent
	waiters   int   // commands waiting for its events
	tail      bool  // a tailable cursor, whose events are documents
	noAwait   bool  // tailable without awaitData
}

// registerCursor stores a cursor and returns its new id. The caller holds the lock.
func (r *request) registerCursor(c *cursor) int64 {
	r.lastCursor++
	c.node = r.connection.node
	r.cursors[r.lastCursor] = c
	return r.lastCursor
}

// cursor returns this member's cursor with the id, or nil. The caller holds the lock.
func (r *request) cursor(id int64) *cursor {
	if c := r.cursors[id]; c != nil && c.node == r.connection.node {
		return c
	}
	return nil
}

// closeCursor closes and unregisters a cursor. The caller holds the lock.
func (s *Server) closeCursor(id int64) {
	if stream, ok := s.cursors[id].stream.(interface{ Close() }); ok {
		stream.Close()
	}
	delete(s.cursors, id)
}

// batchSize is the number of documents that the client asked for.
func (a *arguments) batchSize(defaultSize int) int {
	if !has(a.document, "batchSize") {
		return defaultSize
	}
	return int(a.notNegative("batchSize"))
}

// tooLarge is the error for an oversized document produced by a pipeline or change stream.
func tooLarge(length int) error {
	return refuse(codeTooLarge, "PlanExecutor error during aggregation :: caused by :: BSONObj size: %d (0x%X) is invalid. "+
		"Size must be between 0 and %d(16MB)", length, length, maxReplySize)
}

// takeBatch splits off a batch of at most size documents and maxBatchBytes bytes. The first
// document is exempt from the byte limit, but fails above maxReplySize: a pipeline can produce
// larger documents than can be stored.
func takeBatch(documents []bson.D, size int) (batch bson.A, rest []bson.D, err error) {
	batch = bson.A{}
	bytes := 0
	for i, document := range documents {
		length := mongosim.SizeOf(document)
		bytes += length
		switch {
		case i >= size || i > 0 && bytes > maxBatchBytes:
			return batch, documents[i:], nil
		case length > maxReplySize:
			return nil, nil, tooLarge(length)
		}
		batch = append(batch, document)
	}
	return batch, nil, nil
}

func (r *request) cursorReply(id int64, namespace, batchName string, batch bson.A, token bson.D) bson.D {
	reply := bson.D{{Key: "id", Value: id}, {Key: "ns", Value: namespace}, {Key: batchName, Value: batch}}
	if r.read.snapshot {
		reply = append(reply, bson.E{Key: "atClusterTime", Value: r.read.at})
	}
	if token != nil {
		reply = append(reply, bson.E{Key: "postBatchResumeToken", Value: token})
	}
	return bson.D{{Key: "cursor", Value: reply}}
}

func (r *request) getMore() (bson.D, error) {
	r.require("collection")
	id := r.number64("getMore")
	namespace := r.database + "." + r.text("collection")
	size := r.batchSize(0)
	if size == 0 {
		size = maxWriteBatchSize
	}
	await := defaultAwait
	if has(r.document, "maxTimeMS") {
		await = time.Duration(r.number64("maxTimeMS")) * time.Millisecond
	}
	if r.err != nil {
		return nil, r.err
	}
	until := r.clock().Add(await)
	for last := false; ; {
		reply, waitsFor, changed, err := r.nextBatch(id, namespace, size)
		if err != nil || waitsFor == nil {
			return reply, err
		}
		if last {
			r.removeWaiter(waitsFor)
			return reply, nil
		}
		last, err = r.await(changed, max(0, until.Sub(r.clock())), waitsFor.stream)
		r.removeWaiter(waitsFor)
		if err != nil {
			return nil, err
		}
	}
}

func (r *request) removeWaiter(c *cursor) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.waiters--
}

// nextBatch returns one batch without waiting. If the batch is empty but more may arrive once
// changed is closed, it also returns the cursor, and the caller must call removeWaiter.
func (r *request) nextBatch(id int64, namespace string, size int) (reply bson.D, waitsFor *cursor, changed <-chan struct{}, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.cursor(id)
	switch {
	case c == nil:
		return nil, nil, nil, refuse(codeCursorNotFound, "cursor id %d not found", id)
	case c.namespace != namespace:
		return nil, nil, nil, refuse(codeUnauthorized,
			"Requested getMore on namespace '%s', but cursor belongs to a different namespace %s",
			namespace, c.namespace)
	case (c.stream == nil || c.noAwait) && r.number64("maxTimeMS") > 0: // valid only with awaitData
		return nil, nil, nil, refuse(codeBadValue, "cannot set maxTimeMS on getMore command for a non-awaitData cursor")
	}
	if err := r.planKilled(c); err != nil {
		r.closeCursor(id)
		return nil, nil, nil, err
	}
	if c.stream == nil {
		batch, err := r.fetch(c, size)
		if err != nil {
			r.closeCursor(id)
			return nil, nil, nil, err
		}
		if c.exhausted() {
			delete(r.cursors, id)
			id = 0
		}
		return r.cursorReply(id, namespace, "nextBatch", batch, nil), nil, nil, nil
	}
	batch, ended, err := c.events(size)
	if err != nil || ended {
		r.closeCursor(id)
		id = 0
	}
	if err != nil {
		return nil, nil, nil, err
	}
	if len(batch) == 0 && !ended && !c.noAwait {
		waitsFor = c
		c.waiters++
	}
	return r.cursorReply(id, namespace, "nextBatch", batch, c.stream.Token()), waitsFor, r.changed, nil
}

func (c *cursor) exhausted() bool { return len(c.rest) == 0 && c.scan == nil }

// fetch takes the next batch of a find or aggregate. The caller holds the lock.
func (r *request) fetch(c *cursor, size int) (batch bson.A, err error) {
	if c.short {
		size = 1
	}
	if len(c.rest) == 0 && c.scan != nil {
		caller := r.caller()
		caller.Behind = nil // the cursor stays on the member that opened it
		if c.rest, c.scan, err = c.scan.Next(caller, size); err != nil {
			return nil, err
		}
	}
	batch, c.rest, err = takeBatch(c.rest, size)
	return batch, err
}

// planKilled returns an error if the cursor's collection was dropped or renamed. Source:
// src/mongo/db/exec/requires_collection_stage.cpp.
func (r *request) planKilled(c *cursor) error {
	if c.handle == nil {
		return nil
	}
	switch now := r.model.Namespace(c.handle); now {
	case c.namespace:
		return nil
	case "":
		return refuse(codeQueryPlanKilled, "collection dropped: %s", c.namespace)
	default:
		return refuse(codeQueryPlanKilled, "collection renamed from '%s' to '%s'", c.namespace, now)
	}
}

func (r *request) killCursors() (bson.D, error) {
	r.require("cursors")
	ids := r.array("cursors")
	if r.err == nil && len(ids) == 0 {
		r.fail(refuse(codeBadValue, "Must specify at least one cursor id in: %s", mongosim.Format(r.document)))
	}
	if r.err != nil {
		return nil, r.err
	}
	killed, unknown, waiters := bson.A{}, bson.A{}, 0
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, element := range ids {
		id, _ := element.(int64)
		c := r.cursor(id)
		if c == nil {
			unknown = append(unknown, element)
			continue
		}
		waiters += c.waiters
		r.closeCursor(id)
		killed = append(killed, element)
	}
	if waiters > 0 {
		// A waiting getMore must see that its cursor is gone. Without one, do not wake: in a
		// simulation, cleanup must not schedule unrelated commands.
		r.wake()
	}
	return bson.D{
		{Key: "cursorsKilled", Value: killed}, {Key: "cursorsNotFound", Value: unknown},
		{Key: "cursorsAlive", Value: bson.A{}}, {Key: "cursorsUnknown", Value: bson.A{}},
	}, nil
}
