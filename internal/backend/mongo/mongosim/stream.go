package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Stream is a change stream on a collection, a database or the cluster. It reads the oplog on
// demand, reports only majority-committed changes, and needs no closing.
type Stream struct {
	server        *Server
	database      string
	request       StreamRequest
	stages        []streamStage
	next          int    // position of the next oplog entry to scan
	invalidatedBy *Entry // a drop or rename whose invalidate event is pending
	done          bool
	tokenNotFound bool   // the stream filters out the resume token's event
	invalidated   bson.D // token of the invalidation
	split         *splitState
}

// streamStage is one stage after $changeStream: a filter or a transformation of the event.
type streamStage struct {
	match *matcher.Node
	run   agg.Stage
}

// StreamRequest extends store.Watch with the driver options that the engine does not use.
type StreamRequest struct {
	store.Watch         // without a Collection, the whole database
	Cluster      bool   // all databases
	StartAfter   bson.D // like ResumeAfter, but accepts an invalidate token
	StartAt      *bson.Timestamp
	FullDocument string // of updates: "", "default", "updateLookup", "whenAvailable", "required"
	BeforeChange string // "", "off", "whenAvailable", "required"
	Expanded     bool   // showExpandedEvents
}

// OpenStream opens a change stream on a collection. Without a token it starts now.
func (s *Server) OpenStream(database string, watch store.Watch) (*Stream, error) {
	if err := checkCollection(database, watch.Collection); err != nil {
		return nil, err
	}
	return s.Stream(database, StreamRequest{Watch: watch})
}

// Stream opens a change stream.
func (s *Server) Stream(database string, request StreamRequest) (*Stream, error) {
	if s.options.Standalone {
		return nil, mongoerr.New(40573, "The $changeStream stage is only supported on replica sets")
	}
	if err := request.check(); err != nil {
		return nil, err
	}
	if s.older {
		if err := s.options.Version.checkStream(&request); err != nil {
			return nil, err
		}
	}
	if c := s.catalog.lookup(database, request.Collection); c != nil && c.settings.view != nil {
		return nil, viewNotSupported(c)
	}
	st := &Stream{server: s, database: database, request: request, next: s.CommittedLen()}
	if err := st.compile(); err != nil {
		return nil, err
	}
	return st, st.start()
}

// compile compiles the pipeline, unless it is cached for the request's store.Point.
func (st *Stream) compile() error {
	p, given := st.server.preparedFor(st.request.Point), st.request.Pipeline
	if slices.EqualFunc(p.streamSource, given, bsonval.IdenticalDocuments) {
		st.stages = p.streamStages
		return nil
	}
	for _, d := range given {
		if err := st.addStage(d); err != nil {
			return err
		}
	}
	if st.split == nil {
		p.streamSource, p.streamStages = given, st.stages
	}
	return nil
}

func (r *StreamRequest) check() error {
	given := 0
	for _, isSet := range []bool{r.ResumeAfter != nil, r.StartAfter != nil, r.StartAt != nil} {
		if isSet {
			given++
		}
	}
	if given > 1 {
		return mongoerr.New(40674, "Only one type of resume option is allowed, but multiple were found.")
	}
	if !slices.Contains([]string{"", "default", "updateLookup", "whenAvailable", "required"}, r.FullDocument) {
		return mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field '$changeStream.fullDocument' is not a valid value.", r.FullDocument)
	}
	if !slices.Contains([]string{"", "off", "whenAvailable", "required"}, r.BeforeChange) {
		return mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field '$changeStream.fullDocumentBeforeChange' is not a valid value.",
			r.BeforeChange)
	}
	return nil
}

// start seeks to the requested resume token or start time.
func (st *Stream) start() error {
	s := st.server
	token := st.request.ResumeAfter
	if st.request.StartAfter != nil {
		token = st.request.StartAfter
	}
	switch {
	case token != nil:
		p, err := parseToken(token)
		if err != nil {
			return err
		}
		if p.kind == tokenInvalidate && st.request.ResumeAfter != nil {
			return mongoerr.New(mongoerr.InvalidResumeToken,
				"Attempting to resume a change stream using 'resumeAfter' is not allowed from an invalidate notification.")
		}
		st.next = s.firstAfter(p.time, p.index)
		if p.fragment > 0 {
			if st.split == nil {
				return mongoerr.New(mongoerr.ChangeStreamFatal,
					"To resume from a split event, the $changeStream pipeline must include a $changeStreamSplitLargeEvent stage")
			}
			st.next, st.split.skip = st.next-1, int(p.fragment)
		} else if p.kind == tokenEvent {
			st.resumeAfter(p)
		}
	case st.request.StartAt != nil:
		st.next = s.firstAtOrAfter(*st.request.StartAt)
	}
	if st.next < s.historyStart {
		return HistoryLost()
	}
	return nil
}

// resumeAfter checks the token's event. A server replays it through the pipeline, and fails if a
// later event comes out first.
func (st *Stream) resumeAfter(p resumePoint) {
	if st.next <= st.server.oplog.first {
		return
	}
	e := st.server.oplog.at(st.next - 1)
	if !e.Time.Equal(p.time) || e.Index != p.index {
		return // this member has not replicated it yet
	}
	if st.tokenNotFound = !st.includes(e); st.tokenNotFound {
		return
	}
	if st.isInvalidatedBy(e) {
		st.invalidatedBy = e
	}
	if len(st.stages) > 0 {
		event, err := st.filtered(e, p.token())
		st.tokenNotFound = event == nil && err == nil
	}
}

// HistoryLost returns the ChangeStreamHistoryLost error, which ends a stream whose resume point has
// left the oplog. Drivers do not resume after it.
func HistoryLost() error {
	return mongoerr.New(mongoerr.HistoryLost,
		"Executor error during getMore :: caused by :: Resume of change stream was not possible, as the "+
			"resume point may no longer be in the oplog.")
}

// addStage compiles a stage after $changeStream. Source: manual, "Change Streams", "Modify Change
// Stream Output".
func (st *Stream) addStage(d bson.D) error {
	d, err := bsonval.NormalizeDocument(d)
	if err != nil {
		return err
	}
	if st.split != nil {
		return mongoerr.New(7182802, "$changeStreamSplitLargeEvent must be the last stage in the pipeline")
	}
	if len(d) != 1 {
		return mongoerr.New(40323, "A pipeline stage specification object must contain exactly one field.")
	}
	switch name := d[0].Key; name {
	case "$match":
		filter, ok := d[0].Value.(bson.D)
		if !ok {
			return mongoerr.New(15959, "the match filter must be an expression in an object")
		}
		n, err := matcher.Parse(filter)
		st.stages = append(st.stages, streamStage{match: &n})
		return err
	case "$project", "$addFields", "$set", "$unset", "$replaceRoot", "$replaceWith":
		run, err := agg.ParseStage(name, d[0].Value)
		st.stages = append(st.stages, streamStage{run: run})
		return err
	case "$changeStreamSplitLargeEvent":
		if options, ok := d[0].Value.(bson.D); !ok || len(options) > 0 {
			return mongoerr.New(7182800, "%s spec should be an empty object", name)
		}
		st.split = &splitState{}
		return nil
	case "$redact":
		return mongoerr.Unmodelled(name)
	default:
		if slices.Contains(strings.Fields(agg.OtherStages), name) {
			return mongoerr.New(mongoerr.IllegalOperation, "%s is not permitted in a $changeStream pipeline", name)
		}
		return mongoerr.New(40324, "Unrecognized pipeline stage name: '%s'", name)
	}
}

// Next returns the next change that matches. available is false if there is none yet.
func (st *Stream) Next() (change store.Change, available bool, err error) {
	e, token, event, err := st.advance(len(st.stages) > 0)
	if err != nil || e == nil {
		return store.Change{}, false, err
	}
	operation, _ := st.classify(e)
	change = store.Change{Token: token, Operation: string(operation), Time: e.Time}
	if event != nil {
		change.Document, _ = bsonval.Get(event, "fullDocument").(bson.D)
		change.Key, _ = bsonval.Get(event, "documentKey").(bson.D)
		change.Operation, _ = bsonval.Get(event, "operationType").(string)
		change.Time, _ = bsonval.Get(event, "clusterTime").(bson.Timestamp)
		return change, true, nil
	}
	switch operation {
	case Insert, Replace:
		change.Document = e.After
		fallthrough
	case Update, Delete:
		change.Key = bson.D{{Key: "_id", Value: e.ID}}
	}
	return change, true, nil
}

// NextEvent returns the document of the next event that matches, as a server sends it, or nil if
// there is none yet.
func (st *Stream) NextEvent() (bson.D, error) {
	if st.split != nil {
		return st.nextFragment()
	}
	_, _, event, err := st.advance(true)
	return event, err
}

// Invalidated reports whether the stream has returned its last event.
func (st *Stream) Invalidated() bool { return st.done }

// Token returns a resume token for the position scanned so far, even before the first event.
func (st *Stream) Token() bson.D {
	if st.split != nil && len(st.split.pending) > 0 {
		return st.split.last
	}
	if st.invalidated != nil {
		return st.invalidated
	}
	p := resumePoint{kind: tokenHighWaterMark}
	if last := st.next - 1; last >= 0 && last < st.server.oplog.length {
		p.time, p.index = st.server.oplog.at(last).Time, st.server.oplog.at(last).Index
	}
	return p.token()
}

// advance moves to the next matching event. It builds the event document only if needEvent is set
// or the resume token was not found.
func (st *Stream) advance(needEvent bool) (e *Entry, token, event bson.D, err error) {
	if st.invalidatedBy != nil {
		if e, token, event, err = st.invalidate(); event != nil || err != nil {
			return e, token, event, err
		}
	}
	if st.done {
		return nil, nil, nil, store.ErrStreamClosed
	}
	if st.next < st.server.historyStart {
		return nil, nil, nil, HistoryLost()
	}
	for visible := st.server.CommittedLen(); st.next < visible; {
		e = st.server.oplog.at(st.next)
		st.next++
		if !st.includes(e) {
			continue
		}
		if st.isInvalidatedBy(e) {
			st.invalidatedBy = e
		}
		token = resumePoint{time: e.Time, index: e.Index, kind: tokenEvent}.token()
		if !needEvent && !st.tokenNotFound {
			return e, token, nil, nil
		}
		if event, err = st.filtered(e, token); event != nil && st.tokenNotFound {
			return nil, nil, nil, mongoerr.New(mongoerr.ChangeStreamFatal,
				"cannot resume stream; the resume token was not found. %s", bsonval.Format(token))
		}
		if event != nil || err != nil {
			return e, token, event, err
		}
		if st.invalidatedBy != nil {
			return st.advance(needEvent)
		}
	}
	return nil, nil, nil, nil
}

// includes reports whether the entry is in the stream's scope, before any pipeline stage.
func (st *Stream) includes(e *Entry) bool {
	if e.Overwritten {
		return false
	}
	switch e.Operation {
	case Noop:
		return false
	case Create, CreateIndexes, DropIndexes, Modify:
		if !st.request.Expanded {
			return false
		}
	}
	if st.request.Cluster {
		return e.Database != "admin" && e.Database != "config" && e.Database != "local"
	}
	if e.Operation == Rename && e.Detail.Database == st.database && e.Detail.Collection == st.request.Collection {
		return true
	}
	return e.Database == st.database &&
		(st.request.Collection == "" && !strings.HasPrefix(e.Collection, "system.") || e.Collection == st.request.Collection)
}

// isInvalidatedBy reports whether the entry invalidates the stream. Source: manual, "Change
// Events", "invalidate Event".
func (st *Stream) isInvalidatedBy(e *Entry) bool {
	switch {
	case st.request.Cluster:
		return false
	case st.request.Collection == "":
		return e.Operation == DropDatabase
	}
	return e.Operation == Drop || e.Operation == Rename
}

// invalidate ends the stream with an invalidate event, which the pipeline may filter out.
func (st *Stream) invalidate() (*Entry, bson.D, bson.D, error) {
	e := st.invalidatedBy
	st.invalidatedBy, st.done = nil, true
	st.invalidated = resumePoint{time: e.Time, index: e.Index, kind: tokenInvalidate}.token()
	event := bson.D{
		{Key: "_id", Value: st.invalidated}, {Key: "operationType", Value: "invalidate"},
		{Key: "clusterTime", Value: e.Time},
	}
	if !st.server.isBefore(V60) {
		event = append(event, bson.E{Key: "wallTime", Value: e.Wall})
	}
	event, err := st.runStages(event)
	return e, st.invalidated, event, err
}

func (st *Stream) filtered(e *Entry, token bson.D) (bson.D, error) {
	event, err := st.buildEvent(e, token)
	if err != nil {
		return nil, err
	}
	event, err = st.runStages(event)
	if event == nil || err != nil || len(st.stages) == 0 {
		return event, err
	}
	if id, ok := bsonval.Get(event, "_id").(bson.D); !ok || !bsonval.Identical(id, token) {
		return nil, mongoerr.New(mongoerr.ChangeStreamFatal,
			"Encountered an event whose _id field, which contains the resume token, was modified by the pipeline.")
	}
	return event, nil
}

// runStages runs an event through the pipeline, and returns nil if it is filtered out.
func (st *Stream) runStages(event bson.D) (bson.D, error) {
	at := st.server.moment()
	for i := range st.stages {
		if n := st.stages[i].match; n != nil {
			if ok, err := n.Matches(event, at); !ok || err != nil {
				return nil, err
			}
			continue
		}
		var err error
		if event, err = st.stages[i].run(event, at); err != nil {
			return nil, err
		}
	}
	return event, nil
}
