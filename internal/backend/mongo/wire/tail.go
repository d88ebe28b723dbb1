package wire

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// tail opens a tailable cursor on a capped collection. Source: manual, "find", tailable and
// awaitData; src/mongo/db/query/query_request_helper.cpp.
func (r *request) tail(q *mongosim.Request, size int, single bool) (bson.D, error) {
	switch {
	case !r.flag("tailable"):
		r.fail(refuse(codeFailedToParse, "Cannot set 'awaitData' without also setting 'tailable'"))
	case single:
		r.fail(refuse(codeFailedToParse, "Cannot use tailable option with the 'singleBatch' option"))
	case q.Limit != 0:
		r.fail(notImplemented("a tailable cursor with a limit"))
	case r.transaction:
		r.fail(refuse(codeInvalidOptions, "Cannot run tailable cursors in a transaction"))
	}
	c := &cursor{namespace: r.database + "." + q.Collection, tail: true, noAwait: !r.flag("awaitData")}
	batch, id := bson.A{}, int64(0)
	err := r.locked(func() error {
		tail, err := r.model.Tail(r.caller(), r.database, q)
		if tail == nil || err != nil {
			return err
		}
		c.stream, c.handle = tail, r.model.Handle(r.database, q.Collection)
		if batch, _, err = c.events(size); err == nil && tail.Holds() {
			id = r.registerCursor(c)
		}
		return err
	})
	return r.cursorReply(id, c.namespace, "firstBatch", batch, nil), err
}
