package mongosim

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func create(s *Server, name string, options ...any) error {
	return s.CreateWith(Caller{Now: noon}, "db", name, doc(options...))
}

// Source: manual, "Views", "Behavior".
func TestAViewIsReadLikeACollectionAndNeverWritten(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "n", 1, "secret", 7), doc("_id", 2, "n", 2, "secret", 8), doc("_id", 3, "n", 3, "secret", 9))
	if err := create(s, "open", "viewOn", "c", "pipeline", a{doc("$match", doc("n", doc("$gt", 1))), doc("$unset", "secret")}); err != nil {
		t.Fatal(err)
	}
	if err := create(s, "upper", "viewOn", "open", "pipeline", a{doc("$match", doc("n", doc("$gt", 2)))}); err != nil {
		t.Fatal(err)
	}
	read := store.Command{
		Kind: store.Find, Collection: "open", Filter: doc("n", doc("$lt", 9)), Sort: doc("n", -1), Limit: 1,
		Projection: doc("n", 1),
	}
	same(t, run(t, s, read).Documents, []bson.D{doc("_id", 3, "n", 3)})
	same(t, run(t, s, store.Command{Kind: store.Find, Collection: "upper"}).Documents, []bson.D{doc("_id", 3, "n", 3)})
	for name, pipeline := range map[string][]bson.D{
		"by itself": stages(doc("$count", "n")),
		"of a $lookup": stages(
			doc("$limit", 1), doc("$lookup", doc("from", "open", "localField", "n", "foreignField", "n", "as", "o")),
			doc("$project", doc("_id", 0, "n", doc("$size", "$o"))),
		),
		"of $unionWith": stages(doc("$match", doc("n", 9)), doc("$unionWith", "upper"), doc("$count", "n")),
	} {
		found, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "open", Pipeline: pipeline})
		if want := map[string]int{"by itself": 2}[name]; err != nil || len(found) != 1 ||
			bsonval.Compare(bsonval.Get(found[0], "n"), int32(max(want, 1))) != 0 {
			t.Errorf("%s: %v, %v", name, found, err)
		}
	}
	for _, write := range []store.Command{
		{Kind: store.Insert, Documents: []bson.D{doc("_id", 4)}},
		{Kind: store.Update, Update: doc("$set", doc("n", 1))}, {Kind: store.Delete},
		{Kind: store.FindAndModify, Update: doc("$set", doc("n", 1))},
		{Kind: store.CreateIndexes, Indexes: []store.Index{{Keys: doc("n", 1)}}}, {Kind: store.ListIndexes},
	} {
		write.Collection = "open"
		fail(t, s, mongoerr.CommandNotSupportedOnView, write)
	}
	for _, stage := range []string{"$out", "$merge"} {
		if _, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
			Collection: "c", Pipeline: stages(doc(stage, "open")),
		}); !store.HasCode(err, mongoerr.CommandNotSupportedOnView) {
			t.Errorf("%s: %v", stage, err)
		}
	}
	if _, err := s.OpenStream("db", store.Watch{Collection: "open"}); !store.HasCode(err, mongoerr.CommandNotSupportedOnView) {
		t.Errorf("a change stream on a view: %v", err)
	}
	same(t, run(t, s, store.Command{Kind: store.ListCollections, Filter: doc("type", "view", "name", "upper")}).Documents,
		[]bson.D{doc("name", "upper", "type", "view", "options", doc("viewOn", "open", "pipeline", a{doc("$match", doc(
			"n", doc("$gt", 2),
		))}))})
}

// Source: src/mongo/db/views/view_catalog_helpers.cpp and view_graph.cpp.
func TestInvalidViewsAreRefused(t *testing.T) {
	s := New(Options{})
	if err := create(s, "v", "viewOn", "w"); err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct {
		options []any
		code    int32
	}{
		"of itself":        {[]any{"viewOn", "v"}, mongoerr.GraphContainsCycle},
		"of nothing":       {[]any{"viewOn", ""}, mongoerr.BadValue},
		"without viewOn":   {[]any{"pipeline", a{}}, mongoerr.InvalidOptions},
		"that writes":      {[]any{"viewOn", "c", "pipeline", a{doc("$out", "x")}}, mongoerr.OptionNotSupportedOnView},
		"of an odd stage":  {[]any{"viewOn", "c", "pipeline", a{doc("$odd", 1)}}, 40324},
		"of a fixed size":  {[]any{"viewOn", "c", "capped", true, "size", 4096}, mongoerr.InvalidOptions},
		"size, not capped": {[]any{"size", 4096}, mongoerr.InvalidOptions},
		"capped, no size":  {[]any{"capped", true}, mongoerr.InvalidOptions},
	} {
		if err := create(s, "w", row.options...); !store.HasCode(err, row.code) {
			t.Errorf("%s: got %v, want code %d", name, err, row.code)
		}
	}
}

func insertIDs(t *testing.T, s *Server, ids ...int) {
	t.Helper()
	for _, id := range ids {
		run(t, s, store.Command{Kind: store.Insert, Collection: "log", Documents: []bson.D{doc("_id", id)}})
	}
}

func ids(documents []bson.D) bson.A {
	found := a{}
	for _, d := range documents {
		found = append(found, bsonval.Get(d, "_id"))
	}
	return found
}

// Source: manual, "Capped Collections".
func TestCappedCollectionEvictsOldestDocuments(t *testing.T) {
	set := NewReplicaSet(Options{Seed: 7}, 2) // a seed that shuffles other collections
	s := set.Primary()
	if err := create(s, "log", "capped", true, "size", 5000, "max", 3); err != nil {
		t.Fatal(err)
	}
	if err := create(s, "log", "capped", true, "size", 5000, "max", 3); err != nil {
		t.Errorf("the same again: %v", err)
	}
	stream, err := s.OpenStream("db", store.Watch{Collection: "log"})
	if err != nil {
		t.Fatal(err)
	}
	before := s.ClusterTime()
	insertIDs(t, s, 9, 1, 8, 2)
	set.ReplicateAll(noon)
	for _, member := range set.Members() {
		same(t, ids(member.Documents("db", "log")), a{1, 8, 2})
	}
	for events := 0; ; events++ {
		change, available, err := stream.Next()
		if err != nil || change.Operation == string(Delete) {
			t.Fatalf("got %v, %v", change, err)
		}
		if !available {
			if events != 4 {
				t.Errorf("%d events, want 4", events)
			}
			break
		}
	}
	for time, want := range map[bson.Timestamp]bson.A{before: {}, s.ClusterTime(): {1, 8, 2}} {
		found, err := s.Execute(Caller{Now: noon, At: &ReadAt{time}}, "db", &Request{Command: store.Command{
			Kind: store.Find, Collection: "log",
		}})
		if err != nil {
			t.Fatal(err)
		}
		same(t, ids(found.Documents), want)
	}
	run(t, s, store.Command{Kind: store.Insert, Collection: "log", Documents: []bson.D{doc("_id", 3, "much", string(make([]byte, 5100)))}})
	same(t, ids(s.Documents("db", "log")), a{3})
}

// Source: manual, "Tailable Cursors"; src/mongo/db/exec/collection_scan.cpp.
func TestTailableCursorSeesNewDocuments(t *testing.T) {
	s := New(Options{})
	if err := create(s, "log", "capped", true, "size", 4096, "max", 3); err != nil {
		t.Fatal(err)
	}
	insertIDs(t, s, 1, 2)
	tail, err := s.Tail(Caller{Now: noon}, "db", &Request{Command: store.Command{
		Collection: "log", Filter: doc("_id", doc("$ne", 2)), Projection: doc("_id", 1),
	}})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(want any) {
		t.Helper()
		got, err := tail.NextEvent()
		if err != nil || got == nil && want != nil ||
			got != nil && bsonval.Compare(canonical(t, bsonval.Get(got, "_id")), canonical(t, want)) != 0 {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
	}
	expect(1)
	expect(nil)
	insertIDs(t, s, 3)
	expect(3)
	expect(nil)
	insertIDs(t, s, 4, 5, 6) // evicts 3, the cursor's position
	if _, err := tail.NextEvent(); !store.HasCode(err, mongoerr.CappedPositionLost) {
		t.Errorf("got %v", err)
	}
	insert(t, s, doc("_id", 1))
	if _, err := s.Tail(Caller{Now: noon}, "db", &Request{Command: store.Command{
		Collection: "c",
	}}); !store.HasCode(err, mongoerr.BadValue) {
		t.Errorf("a collection that is not capped: %v", err)
	}
}

// Source: manual, "$sample"; codes from src/mongo/db/pipeline/document_source_sample.cpp.
func TestASampleComesFromTheSeed(t *testing.T) {
	sample := func(seed uint64, size any) (bson.A, error) {
		s := New(Options{Seed: seed})
		for i := range 50 {
			insert(t, s, doc("_id", i))
		}
		found, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{
			Collection: "c", Pipeline: stages(doc("$sort", doc("_id", 1)), doc("$sample", doc("size", size))),
		})
		return ids(found), err
	}
	first, err := sample(1, 5)
	again, _ := sample(1, 5)
	other, _ := sample(2, 5)
	if err != nil || len(first) != 5 || !bsonval.IdenticalArrays(first, again) || bsonval.IdenticalArrays(first, other) {
		t.Errorf("%v, %v, %v, %v", first, again, other, err)
	}
	all, _ := sample(3, 99)
	bsonval.SortElements(all, int32(1))
	for i, id := range all {
		if len(all) != 50 || id != int32(i) {
			t.Fatalf("a sample of more than there is: %v", all)
		}
	}
	for code, size := range map[int32]any{28746: "x", 28747: 0} {
		if _, err := sample(1, size); !store.HasCode(err, code) {
			t.Errorf("size %v: %v", size, err)
		}
	}
}

// Source: manual, "$changeStreamSplitLargeEvent", "Behavior".
func TestALargeEventIsSplit(t *testing.T) {
	s := New(Options{})
	if err := create(s, "c", "changeStreamPreAndPostImages", doc("enabled", true)); err != nil {
		t.Fatal(err)
	}
	large := string(make([]byte, 10<<20))
	insert(t, s, doc("_id", 1, "s", large))
	request := StreamRequest{
		Watch:        store.Watch{Collection: "c", Pipeline: stages(doc("$changeStreamSplitLargeEvent", doc()))},
		BeforeChange: "required", FullDocument: "required",
	}
	open := func(after bson.D) *Stream {
		t.Helper()
		request.ResumeAfter = after
		stream, err := s.Stream("db", request)
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	stream := open(nil)
	run(t, s, store.Command{Kind: store.Update, Collection: "c", Filter: doc("_id", 1), Update: doc("$set", doc("n", 1))})
	run(t, s, store.Command{Kind: store.Delete, Collection: "c", Filter: doc("_id", 1)})
	next := func(stream *Stream, fragment, of int, fields ...string) (token bson.D) {
		t.Helper()
		event, err := stream.NextEvent()
		if err != nil || bsonval.Size(event) > maxEventSize {
			t.Fatalf("%d bytes, %v", bsonval.Size(event), err)
		}
		if of > 0 {
			same(t, bsonval.Get(event, "splitEvent"), doc("fragment", fragment, "of", of))
		}
		for _, field := range fields {
			if bsonval.FieldIndex(event, field) < 0 {
				t.Errorf("fragment %d lacks %s", fragment, field)
			}
		}
		return event[0].Value.(bson.D)
	}
	first := next(stream, 1, 2, "operationType", "updateDescription", "fullDocument")
	same(t, stream.Token(), first)
	second := next(stream, 2, 2, "fullDocumentBeforeChange")
	next(stream, 0, 0, "fullDocumentBeforeChange")
	next(open(first), 2, 2)
	next(open(second), 0, 0, "fullDocumentBeforeChange")
	request.Pipeline = stages(doc("$unset", "fullDocument"), doc("$changeStreamSplitLargeEvent", doc()))
	if _, err := open(first).NextEvent(); !store.HasCode(err, mongoerr.ChangeStreamFatal) {
		t.Errorf("resumed in the middle of an event that is no longer large: %v", err)
	}
	request.Pipeline, request.ResumeAfter = nil, first
	if _, err := s.Stream("db", request); !store.HasCode(err, mongoerr.ChangeStreamFatal) {
		t.Errorf("resumed in the middle of an event without the stage: %v", err)
	}
	request.Pipeline, request.ResumeAfter = stages(doc("$changeStreamSplitLargeEvent", doc()), doc("$match", doc())), nil
	if _, err := s.Stream("db", request); !store.HasCode(err, 7182802) {
		t.Errorf("not the last stage: %v", err)
	}
}
