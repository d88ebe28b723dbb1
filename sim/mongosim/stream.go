package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// Stream is a change stream on one collection, a database, or everything. It reads the oplog when
// asked, shows only what a majority of the members has, and needs no closing.
type Stream struct {
	server      *Server
	database    string
	request     StreamRequest
	stages      []streamStage
	next        int    // number of the next oplog entry to look at
	ended       *Entry // the drop or rename that the stream has not yet shown its invalidation for
	done        bool
	foreign     bool   // the resume token is of an event that this stream does not show
	invalidated bson.D // token of the invalidation
	split       *splitting
}

// streamStage is one stage after $changeStream: a condition, or a change of the event's document.
type streamStage struct {
	match *matcher.Node
	run   agg.Stage
}

// StreamRequest is a store.Watch with what drivers can ask for and the engine does not.
type StreamRequest struct {
	store.Watch         // without a Collection, the whole database
	Cluster      bool   // all databases
	StartAfter   bson.D // like ResumeAfter, but also an invalidation's token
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
		if err := s.options.Version.shows(&request); err != nil {
			return nil, err
		}
	}
	if c := s.catalog.lookup(database, request.Collection); c != nil && c.settings.view != nil {
		return nil, notOnView(c)
	}
	st := &Stream{server: s, database: database, request: request, next: s.CommittedLen()}
	if err := st.compile(); err != nil {
		return nil, err
	}
	return st, st.start()
}

// compile compiles the pipeline, unless the last stream of the same step had the same.
func (st *Stream) compile() error {
	p, given := st.server.preparedFor(st.request.Point), st.request.Pipeline
	if slices.EqualFunc(p.watched, given, bsonval.IdenticalDocuments) {
		st.stages = p.changes
		return nil
	}
	for _, d := range given {
		if err := st.addStage(d); err != nil {
			return err
		}
	}
	if st.split == nil {
		p.watched, p.changes = given, st.stages
	}
	return nil
}

func (r *StreamRequest) check() error {
	given := 0
	for _, is := range []bool{r.ResumeAfter != nil, r.StartAfter != nil, r.StartAt != nil} {
		if is {
			given++
		}
	}
	if given > 1 {
		return mongoerr.New(40674, "Only one type of resume option is allowed, but multiple were found.")
	}
	if !slices.Contains([]string{"", "default", "updateLookup", "whenAvailable", "required"}, r.FullDocument) {
		return mongoerr.New(mongoerr.BadValue, "Enumeration value '%s' for field '$changeStream.fullDocument' is not a valid value.", r.FullDocument)
	}
	if !slices.Contains([]string{"", "off", "whenAvailable", "required"}, r.BeforeChange) {
		return mongoerr.New(mongoerr.BadValue, "Enumeration value '%s' for field '$changeStream.fullDocumentBeforeChange' is not a valid value.", r.BeforeChange)
	}
	return nil
}

// start goes to the place from which the stream was asked to show changes.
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
		st.next = s.after(p.time, p.index)
		if p.fragment > 0 {
			if st.split == nil {
				return mongoerr.New(mongoerr.ChangeStreamFatal, "To resume from a split event, the $changeStream pipeline must include a $changeStreamSplitLargeEvent stage")
			}
			st.next, st.split.skip = st.next-1, int(p.fragment)
		} else if p.kind == tokenEvent {
			st.resumeAfter(p)
		}
	case st.request.StartAt != nil:
		st.next = s.from(*st.request.StartAt)
	}
	if st.next < s.history {
		return HistoryLost()
	}
	return nil
}

// resumeAfter looks for the token's event. A server replays it through the pipeline, and fails when
// a later event comes out first.
func (st *Stream) resumeAfter(p resumePoint) {
	if st.next <= st.server.oplog.first {
		return
	}
	e := st.server.oplog.at(st.next - 1)
	if !e.Time.Equal(p.time) || e.Index != p.index {
		return // this member has not replicated it yet
	}
	if st.foreign = !st.concerns(e); st.foreign {
		return
	}
	if st.ends(e) {
		st.ended = e
	}
	if len(st.stages) > 0 {
		event, err := st.filtered(e, p.token())
		st.foreign = event == nil && err == nil
	}
}

// HistoryLost is what a change stream ends with whose place the oplog no longer has
// (ChangeStreamHistoryLost). No driver resumes it.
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
		st.split = &splitting{}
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
	operation, _ := st.update(e)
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

// Invalidated reports whether the stream has shown its last event.
func (st *Stream) Invalidated() bool { return st.done }

// Token resumes the stream after all that it has looked at, also before its first event.
func (st *Stream) Token() bson.D {
	if st.split != nil && len(st.split.pending) > 0 {
		return st.split.last
	}
	if st.invalidated != nil {
		return st.invalidated
	}
	p := resumePoint{kind: tokenMark}
	if last := st.next - 1; last >= 0 && last < st.server.oplog.length {
		p.time, p.index = st.server.oplog.at(last).Time, st.server.oplog.at(last).Index
	}
	return p.token()
}

// advance goes on to the next event that matches. The event's document is made if it is wanted, or
// if a stage needs it.
func (st *Stream) advance(wanted bool) (e *Entry, token, event bson.D, err error) {
	if st.ended != nil {
		if e, token, event, err = st.invalidate(); event != nil || err != nil {
			return e, token, event, err
		}
	}
	if st.done {
		return nil, nil, nil, store.ErrStreamClosed
	}
	if st.next < st.server.history {
		return nil, nil, nil, HistoryLost()
	}
	for visible := st.server.CommittedLen(); st.next < visible; {
		e = st.server.oplog.at(st.next)
		st.next++
		if !st.concerns(e) {
			continue
		}
		if st.ends(e) {
			st.ended = e
		}
		token = resumePoint{time: e.Time, index: e.Index, kind: tokenEvent}.token()
		if !wanted && !st.foreign {
			return e, token, nil, nil
		}
		if event, err = st.filtered(e, token); event != nil && st.foreign {
			return nil, nil, nil, mongoerr.New(mongoerr.ChangeStreamFatal,
				"cannot resume stream; the resume token was not found. %s", bsonval.Format(token))
		}
		if event != nil || err != nil {
			return e, token, event, err
		}
		if st.ended != nil {
			return st.advance(wanted)
		}
	}
	return nil, nil, nil, nil
}

// concerns reports whether the stream shows such an entry at all.
func (st *Stream) concerns(e *Entry) bool {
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
	return e.Database == st.database && (st.request.Collection == "" && !strings.HasPrefix(e.Collection, "system.") || e.Collection == st.request.Collection)
}

// ends reports whether the entry invalidates the stream. Source: manual, "Change Events",
// "invalidate Event".
func (st *Stream) ends(e *Entry) bool {
	switch {
	case st.request.Cluster:
		return false
	case st.request.Collection == "":
		return e.Operation == DropDatabase
	}
	return e.Operation == Drop || e.Operation == Rename
}

// invalidate ends the stream with an event, unless the pipeline does not let it through: then it
// just ends.
func (st *Stream) invalidate() (*Entry, bson.D, bson.D, error) {
	e := st.ended
	st.ended, st.done = nil, true
	st.invalidated = resumePoint{time: e.Time, index: e.Index, kind: tokenInvalidate}.token()
	event := bson.D{
		{Key: "_id", Value: st.invalidated}, {Key: "operationType", Value: "invalidate"},
		{Key: "clusterTime", Value: e.Time},
	}
	if !st.server.isBefore(V60) {
		event = append(event, bson.E{Key: "wallTime", Value: e.Wall})
	}
	event, err := st.pass(event)
	return e, st.invalidated, event, err
}

func (st *Stream) filtered(e *Entry, token bson.D) (bson.D, error) {
	event, err := st.describe(e, token)
	if err != nil {
		return nil, err
	}
	event, err = st.pass(event)
	if event == nil || err != nil || len(st.stages) == 0 {
		return event, err
	}
	if id, ok := bsonval.Get(event, "_id").(bson.D); !ok || !bsonval.Identical(id, token) {
		return nil, mongoerr.New(mongoerr.ChangeStreamFatal,
			"Encountered an event whose _id field, which contains the resume token, was modified by the pipeline.")
	}
	return event, nil
}

// pass runs an event through the stages, and returns nil if one does not let it through.
func (st *Stream) pass(event bson.D) (bson.D, error) {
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
