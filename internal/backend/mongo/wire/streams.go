package wire

import (
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// openStream opens a change stream on a collection, a database or the cluster. Source: manual,
// "$changeStream".
func (r *request) openStream(pipeline []bson.D, size int) (bson.D, error) {
	given, ok := pipeline[0][0].Value.(bson.D)
	if !ok { // source: src/mongo/db/pipeline/document_source_change_stream.cpp
		return nil, refuse(50808, "$changeStream stage expects a document as argument")
	}
	options := arguments{document: given}
	if err := options.checkFields("$changeStream", fieldSet{known: []string{
		"resumeAfter", "startAfter", "startAtOperationTime", "fullDocument",
		"fullDocumentBeforeChange", "allChangesForCluster", "showExpandedEvents",
	}}); err != nil {
		return nil, err
	}
	collection := r.target()
	request := mongosim.StreamRequest{
		Watch: store.Watch{
			Point: r.point, Collection: collection, Pipeline: pipeline[1:], ResumeAfter: options.embedded("resumeAfter"),
		},
		Cluster: options.flag("allChangesForCluster"), StartAfter: options.embedded("startAfter"),
		FullDocument: options.text("fullDocument"), BeforeChange: options.text("fullDocumentBeforeChange"),
		Expanded: options.flag("showExpandedEvents"),
	}
	if at := options.value("startAtOperationTime"); at != nil {
		t, ok := at.(bson.Timestamp)
		if !ok {
			options.mismatch("$changeStream.startAtOperationTime", at, "timestamp")
		}
		request.StartAt = &t
	}
	switch {
	case r.transaction:
		r.fail(refuse(codeNotInTransaction, "$changeStream cannot be used in a transaction"))
	case r.read.given && r.read.level != "majority":
		r.fail(refuse(codeInvalidOptions, "$changeStream cannot be used with a '%s' read concern level", r.read.level))
	case request.Cluster && (r.database != "admin" || collection != ""):
		r.fail(refuse(codeInvalidOptions, "A $changeStream with 'allChangesForCluster:true' may only be opened "+
			"on the 'admin' database, and with no collection name"))
	case collection == "" && r.database == "admin" && !request.Cluster:
		r.fail(refuse(codeInvalidNamespace, "$changeStream may not be opened on the internal admin database"))
	}
	r.fail(options.err)
	if r.err != nil {
		return nil, r.err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	stream, err := r.model.Stream(r.database, request)
	if err != nil {
		return nil, err
	}
	opened := &cursor{namespace: r.database + "." + collection, stream: stream}
	if len(r.faults) > 0 {
		opened.stream = &lossyStream{stream, r.Server}
	}
	if env := r.connection.env; env != nil && env.Watch != nil {
		opened.stream = env.Watch(stream)
	}
	if collection == "" {
		opened.namespace = r.database + ".$cmd.aggregate"
	}
	batch, ended, err := opened.events(size)
	if err != nil {
		return nil, err
	}
	id := int64(0)
	if !ended {
		id = r.registerCursor(opened)
	}
	return r.cursorReply(id, opened.namespace, "firstBatch", batch, opened.stream.Token()), nil
}

// events returns the available events without waiting. An error after the first event is deferred
// to the next batch.
func (c *cursor) events(size int) (batch bson.A, ended bool, err error) {
	batch = bson.A{}
	if c.failure != nil {
		return nil, true, c.failure
	}
	for bytes := 0; len(batch) < size && bytes < maxBatchBytes/2; {
		event, err := c.stream.NextEvent()
		if errors.Is(err, store.ErrStreamClosed) {
			return batch, true, nil
		}
		length := mongosim.SizeOf(event)
		// For example, an update with pre- and post-images. Source: manual,
		// "$changeStreamSplitLargeEvent".
		if length > maxReplySize {
			err = tooLarge(length)
		}
		if err != nil && len(batch) == 0 {
			return nil, true, err
		}
		if err != nil || event == nil {
			c.failure = err
			return batch, c.stream.Invalidated(), nil
		}
		bytes += length
		batch = append(batch, event)
	}
	return batch, c.stream.Invalidated(), nil
}
