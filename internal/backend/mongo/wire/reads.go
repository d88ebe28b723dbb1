package wire

import (
	"math"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

func (r *request) find() (bson.D, error) {
	if r.database == "local" && r.text("find") == "oplog.rs" {
		return nil, notImplemented("the oplog as a collection; a change stream tells the same")
	}
	q := &mongosim.Request{Command: store.Command{
		Point: r.point, Kind: store.Find, Collection: r.collection(),
		Filter: r.embedded("filter"), Sort: r.embedded("sort"), Limit: r.notNegative("limit"), Projection: r.embedded("projection"),
	}, Skip: r.notNegative("skip"), Let: r.embedded("let"), Collation: r.embedded("collation")}
	q.Hint, q.HintKeys = r.index("hint")
	size := r.batchSize(firstBatch)
	single := r.flag("singleBatch")
	if r.flag("tailable") || r.flag("awaitData") {
		return r.tail(q, size, single)
	}
	return r.openCursor(q, size, single)
}

func (r *request) openCursor(q *mongosim.Request, size int, single bool) (bson.D, error) {
	c := &cursor{namespace: r.database + "." + q.Collection}
	err := r.locked(func() (err error) {
		if !r.read.snapshot { // a snapshot outlives a drop of the collection
			c.handle = r.model.Handle(r.database, q.Collection)
		}
		first := r.chosenBatchSize(size, single)
		if single || r.read.snapshot || r.readsLaggingSecondary() {
			first = math.MaxInt
		}
		c.rest, c.scan, err = r.model.Find(r.caller(), r.database, q, first)
		return err
	})
	if err != nil {
		return nil, err
	}
	return r.firstBatch(c, size, single)
}

// firstBatch returns a cursor's first batch, and registers the cursor if more remain.
func (r *request) firstBatch(c *cursor, size int, single bool) (bson.D, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !single && (r.name == "find" || r.name == "aggregate") {
		if size > 1 && (len(c.rest) > 1 || c.scan != nil) {
			r.reportChoice(ShortBatches)
		}
		size, c.short = r.chosenBatchSize(size, single), r.choices().ShortBatches
	}
	batch, rest, err := takeBatch(c.rest, size)
	if err != nil {
		return nil, err
	}
	c.rest = rest
	id := int64(0)
	if !c.exhausted() && !single {
		id = r.registerCursor(c)
	}
	return r.cursorReply(id, c.namespace, "firstBatch", batch, nil), nil
}

// count counts matching documents, or uses the collection's metadata if there is no query.
func (r *request) count() (bson.D, error) {
	limit := r.number64("limit")
	q := &mongosim.Request{Command: store.Command{
		Point: r.point, Kind: store.Find, Collection: r.collection(), Filter: r.embedded("query"), Limit: max(limit, -limit),
	}, Skip: r.notNegative("skip"), Collation: r.embedded("collation")}
	q.Hint, q.HintKeys = r.index("hint")
	n := 0
	err := r.locked(func() error {
		hinted := q.Hint != "" || len(q.HintKeys) > 0 // the index may be sparse
		if len(q.Filter) == 0 && q.Limit == 0 && q.Skip == 0 && !hinted && r.read.level == "local" &&
			r.model.IsPrimary() && !r.readsLaggingSecondary() && !r.model.IsView(r.database, q.Collection) {
			n = r.model.Count(r.database, q.Collection)
			return nil
		}
		found, err := r.model.Execute(r.caller(), r.database, q)
		n = len(found.Documents)
		return err
	})
	if err != nil {
		return nil, err
	}
	return bson.D{{Key: "n", Value: narrow(int64(n))}}, nil
}

// narrow encodes a count as MongoDB does: int32 if it fits.
func narrow(n int64) any {
	if n <= math.MaxInt32 {
		return int32(n)
	}
	return n
}

func (r *request) distinct() (bson.D, error) {
	r.require("key")
	q := &mongosim.Request{
		Command:   store.Command{Point: r.point, Collection: r.collection(), Filter: r.embedded("query")},
		Collation: r.embedded("collation"),
	}
	q.Hint, q.HintKeys = r.index("hint")
	field := r.text("key")
	var values bson.A
	err := r.locked(func() (err error) {
		values, err = r.model.Distinct(r.caller(), r.database, field, q)
		return err
	})
	// source: src/mongo/db/commands/distinct.cpp
	if err == nil && mongosim.SizeOf(bson.D{{Value: values}}) > maxDocumentSize {
		return nil, refuse(17217, "distinct too big, 16mb cap")
	}
	reply := bson.D{{Key: "values", Value: values}}
	if r.read.snapshot {
		reply = append(reply, bson.E{Key: "atClusterTime", Value: r.read.at})
	}
	return reply, err
}

// aggregate runs a pipeline, or opens a change stream.
func (r *request) aggregate() (bson.D, error) {
	pipeline := r.documents("pipeline")
	if r.flag("explain") {
		return r.plan(arguments{document: r.document}, "queryPlanner")
	}
	if r.err == nil && !has(r.document, "cursor") {
		r.fail(refuse(codeFailedToParse, "The 'cursor' option is required, except for aggregate with the explain argument"))
	}
	options := arguments{document: r.embedded("cursor")}
	r.fail(options.checkFields("cursor", fieldSet{known: []string{"batchSize"}}))
	size := options.batchSize(firstBatch)
	r.fail(options.err)
	switch {
	case r.err != nil:
		return nil, r.err
	case r.stream:
		return r.openStream(pipeline, size)
	case len(pipeline) > 0 && len(pipeline[0]) > 0 && pipeline[0][0].Key == "$listSearchIndexes":
		return r.searchIndex()
	}
	a := mongosim.Aggregation{
		Collection: r.target(), Pipeline: pipeline, Let: r.embedded("let"),
		Session: r.session, Collation: r.embedded("collation"),
	}
	a.Hint, a.HintKeys = r.index("hint")
	if r.transaction && mongosim.Writes(pipeline) {
		r.fail(refuse(codeNotInTransaction, "%s cannot be used in a transaction", pipeline[len(pipeline)-1][0].Key))
	}
	if mongosim.Writes(pipeline) && r.read.level == "linearizable" {
		r.fail(refuse(codeInvalidOptions, "%s cannot be used with a 'linearizable' read concern level", pipeline[len(pipeline)-1][0].Key))
	}
	if mongosim.Writes(pipeline) {
		r.routeToPrimary()
	}
	if q := r.asFind(a); q != nil {
		return r.openCursor(q, size, false)
	}
	var documents []bson.D
	err := r.locked(func() (err error) {
		documents, err = r.model.Aggregate(r.caller(), r.database, a)
		return err
	})
	if err != nil {
		return nil, err
	}
	if a.Collection == "" {
		a.Collection = "$cmd.aggregate"
	}
	return r.firstBatch(&cursor{namespace: r.database + "." + a.Collection, rest: documents}, size, false)
}

// asFind returns the find that a server runs for a pipeline of at most $match and $sort, or nil.
// Its cursor sees later writes, while other pipelines read ahead.
func (r *request) asFind(a mongosim.Aggregation) *mongosim.Request {
	q := &mongosim.Request{Let: a.Let, HintKeys: a.HintKeys, Collation: a.Collation}
	q.Point, q.Kind, q.Collection, q.Hint = r.point, store.Find, a.Collection, a.Hint
	for i, stage := range a.Pipeline {
		if len(stage) != 1 || q.Sort != nil {
			return nil
		}
		switch body, ok := stage[0].Value.(bson.D); {
		case stage[0].Key == "$match" && ok && i == 0:
			q.Filter = body
		case stage[0].Key == "$sort" && len(body) > 0 && !has(body, "$natural"):
			q.Sort = body
		default:
			return nil
		}
	}
	if a.Collection == "" {
		return nil
	}
	return q
}

// routeToPrimary runs a writing pipeline on the primary. (A real secondary reads locally and
// forwards only the writes.)
func (r *request) routeToPrimary() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if set := r.model.Set(); set != nil && !r.model.IsPrimary() && r.secondaryOK() {
		if leader := set.Primary(); leader != nil {
			r.model = leader
		}
	}
}

// target is the collection of an aggregation, or empty for one on the database.
func (r *request) target() string {
	switch name := r.value(r.name).(type) {
	case string:
		return name
	case int32, int64, float64:
		if n := r.number64(r.name); n == 1 {
			return ""
		}
	}
	r.fail(refuse(codeFailedToParse, "Invalid command format: the 'aggregate' field must specify a collection name or 1"))
	return ""
}
