package mongosim

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func watch(t testing.TB, s *Server, w store.Watch) *Stream {
	t.Helper()
	w.Collection = "c"
	st, err := s.OpenStream("db", w)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func next(t testing.TB, st *Stream) store.Change {
	t.Helper()
	change, available, err := st.Next()
	if err != nil || !available {
		t.Fatalf("no change: %v", err)
	}
	return change
}

func expectNoChange(t testing.TB, st *Stream) {
	t.Helper()
	if change, available, err := st.Next(); available || err != nil {
		t.Fatalf("unexpected change: %+v %v", change, err)
	}
}

func code(err error) int32 {
	var server *store.Error
	errors.As(err, &server)
	if server == nil {
		return 0
	}
	return server.Code
}

// Source: manual, "Change Streams" and "Change Events".
func TestStreamsReportChangesAfterTheyOpen(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 0))
	st := watch(t, s, store.Watch{})
	expectNoChange(t, st)
	insert(t, s, doc("_id", 1, "x", 1))
	run(t, s, updateOne(doc("_id", 1), doc("$set", doc("x", 2))))
	run(t, s, updateOne(doc("_id", 1), doc("$set", doc("x", 2)))) // changes nothing
	run(t, s, updateOne(doc("_id", 1), doc("y", 2)))
	run(t, s, store.Command{Kind: store.Insert, Collection: "other", Documents: []bson.D{doc("_id", 1)}})
	run(t, s, store.Command{Kind: store.Delete, Collection: "c", Filter: doc("_id", 1)})
	for _, want := range []struct {
		operation string
		document  bson.D
	}{{"insert", doc("_id", 1, "x", 1)}, {"update", nil}, {"replace", doc("_id", 1, "y", 2)}, {"delete", nil}} {
		change := next(t, st)
		same(t, change.Key, doc("_id", 1))
		if change.Operation != want.operation || (change.Document == nil) != (want.document == nil) {
			t.Fatalf("got %+v, want %+v", change, want)
		}
		same(t, change.Document, want.document)
	}
	expectNoChange(t, st)
}

func TestStreamsFilterOnTheServer(t *testing.T) {
	s := New(Options{})
	pipeline := []bson.D{doc("$match", doc("operationType", doc("$in", a{"insert", "update"}), "$or", a{
		doc("fullDocument.topic", "a"), doc("updateDescription.updatedFields.topic", "a")}))}
	st := watch(t, s, store.Watch{Pipeline: pipeline})
	insert(t, s, doc("_id", 1, "topic", "b"), doc("_id", 2, "topic", "a"))
	run(t, s, updateOne(doc("_id", 1), doc("$set", doc("topic", "a"))))
	same(t, next(t, st).Key, doc("_id", 2))
	same(t, next(t, st).Key, doc("_id", 1))
	expectNoChange(t, st)
}

func TestStreamsResumeAfterATokenWithoutGapOrRepetition(t *testing.T) {
	s := New(Options{})
	first := watch(t, s, store.Watch{})
	for i := range 5 {
		insert(t, s, doc("_id", i))
	}
	for i := range 5 {
		token := next(t, first).Token
		second := watch(t, s, store.Watch{ResumeAfter: token})
		for j := i + 1; j < 5; j++ {
			same(t, next(t, second).Key, doc("_id", j))
		}
		expectNoChange(t, second)
	}
}

// Codes: manual, "Change Streams", and the change-streams specification of the drivers.
func TestStreamsFailWithMongoDBsCodes(t *testing.T) {
	s := New(Options{})
	st := watch(t, s, store.Watch{})
	insert(t, s, doc("_id", 1), doc("_id", 2), doc("_id", 3))
	token := next(t, st).Token
	for _, row := range []struct {
		server *Server
		watch  store.Watch
		code   int32
	}{
		{New(Options{Standalone: true}), store.Watch{}, 40573},
		{s, store.Watch{ResumeAfter: doc("_data", "82ff")}, mongoerr.InvalidResumeToken},
		{s, store.Watch{ResumeAfter: doc("x", 1)}, mongoerr.InvalidResumeToken},
		{s, store.Watch{Pipeline: []bson.D{doc("$foo", 1)}}, 40324},
		{s, store.Watch{Pipeline: []bson.D{doc("$sort", doc("x", 1))}}, mongoerr.IllegalOperation},
		{s, store.Watch{Pipeline: []bson.D{doc("$match", doc("$foo", 1))}}, mongoerr.BadValue},
	} {
		row.watch.Collection = "c"
		if _, err := row.server.OpenStream("db", row.watch); code(err) != row.code {
			t.Errorf("%+v: %v, want code %d", row.watch, err, row.code)
		}
	}
	s.ForgetHistory(s.OplogLen() - 1)
	if _, err := s.OpenStream("db", store.Watch{Collection: "c", ResumeAfter: token}); code(err) != mongoerr.HistoryLost {
		t.Errorf("an old token: %v", err)
	}
	if _, _, err := st.Next(); code(err) != mongoerr.HistoryLost {
		t.Errorf("a stream that fell behind: %v", err)
	}
	if len(s.OplogSince(0)) != 4 {
		t.Error("ForgetHistory dropped oplog entries")
	}
}

func TestTrimmedOplogServesRecentEntries(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 0))
	begin, uuid := s.LastWrite(), s.uuid(s.oplog.last())
	behind, following := watch(t, s, store.Watch{}), watch(t, s, store.Watch{})
	for i := range 1000 {
		insert(t, s, doc("_id", i+1))
		s.Trim(300)
		same(t, next(t, following).Key, doc("_id", i+1))
	}
	if held := s.OplogLen() - s.oplog.first; held < 300 || held > 300+1<<chunkBits {
		t.Errorf("%d of %d entries are held", held, s.OplogLen())
	}
	same(t, s.uuid(s.oplog.last()), uuid)
	if _, _, err := behind.Next(); code(err) != mongoerr.HistoryLost {
		t.Errorf("a stream that fell behind: %v", err)
	}
	from := func(at bson.Timestamp) (*Stream, error) {
		return s.Stream("db", StreamRequest{Watch: store.Watch{Collection: "c"}, StartAt: &at})
	}
	if _, err := from(begin); code(err) != mongoerr.HistoryLost {
		t.Errorf("an old time: %v", err)
	}
	last, err := from(s.LastWrite())
	if err != nil {
		t.Fatal(err)
	}
	same(t, next(t, last).Key, doc("_id", 1000))
	find := findAll()
	find.Collection = "c"
	if _, err := s.Execute(Caller{
		Now: noon, At: &ReadAt{Time: begin},
	}, "db", &Request{Command: find}); code(err) != mongoerr.SnapshotTooOld {
		t.Errorf("an old snapshot: %v", err)
	}
}

func TestADropInvalidatesTheStream(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1))
	st, filtered := watch(t, s, store.Watch{}), watch(t, s, store.Watch{Pipeline: []bson.D{doc("$match", doc("operationType", "insert"))}})
	for _, want := range []bool{true, false} {
		if _, existed, err := s.Drop(Caller{Now: noon}, "db", "c"); existed != want || err != nil {
			t.Fatalf("a drop says wrongly whether there was a collection: %v", err)
		}
	}
	if change := next(t, st); change.Operation != "drop" {
		t.Fatalf("got %+v", change)
	}
	last := next(t, st)
	if last.Operation != "invalidate" {
		t.Fatalf("got %+v", last)
	}
	for _, ended := range []*Stream{st, filtered} {
		if _, _, err := ended.Next(); !errors.Is(err, store.ErrStreamClosed) {
			t.Errorf("after the end: %v", err)
		}
	}
	if _, err := s.OpenStream("db", store.Watch{Collection: "c", ResumeAfter: last.Token}); code(err) != mongoerr.InvalidResumeToken {
		t.Errorf("resumed after an invalidate event: %v", err)
	}
	if len(s.Documents("db", "c")) != 0 {
		t.Error("the documents are still there")
	}
}

// Source: manual, "TTL Indexes".
func TestDocumentsExpireByTheServersClock(t *testing.T) {
	at := func(ms int64) any { return bson.NewDateTimeFromTime(noon) + bson.DateTime(ms) }
	for _, direction := range []int{1, -1} {
		s := New(Options{})
		if _, ok := s.NextExpiry(); ok {
			t.Error("an empty server has something to expire")
		}
		run(t, s, createIndexes(store.Index{Name: "ttl", Keys: doc("at", direction), ExpireAfterSeconds: seconds(10)}))
		insert(t, s, doc("_id", 1, "at", at(0)), doc("_id", 2, "at", at(1)), doc("_id", 3), doc("_id", 4, "at", nil),
			doc("_id", 5, "at", 5),
			doc("_id", 6, "at", a{at(60000), at(-5000)}), doc("_id", 7, "at", "2000-01-01"), doc("_id", 8, "at", a{1, 2}))
		if due, ok := s.NextExpiry(); !ok || !due.Equal(noon.Add(5*time.Second)) {
			t.Errorf("next expiry at %v", due)
		}
		for _, pass := range []struct{ after, deleted int }{{4999, 0}, {5000, 1}, {9999, 0}, {10000, 1}, {10001, 1}, {1 << 40, 0}} {
			if n := s.ExpireTTL(noon.Add(time.Duration(pass.after) * time.Millisecond)); n != pass.deleted {
				t.Errorf("after %d ms: %d expired", pass.after, n)
			}
		}
		if _, ok := s.NextExpiry(); ok || len(s.Documents("db", "c")) != 5 {
			t.Error("something is left to expire")
		}
		for _, entry := range s.OplogSince(s.OplogLen() - 3) {
			if entry.Operation != Delete || !entry.Expired || entry.Before == nil {
				t.Errorf("logged as %+v", entry)
			}
		}
	}
}

// Source: SERVER-81858; src/mongo/db/ttl/ttl.cpp, isBatchingEnabled.
func TestAnEventShowsTheDocumentThatExpired(t *testing.T) {
	s := New(Options{})
	if err := create(s, "c", "changeStreamPreAndPostImages", doc("enabled", true)); err != nil {
		t.Fatal(err)
	}
	run(t, s, createIndexes(store.Index{Name: "ttl", Keys: doc("at", 1), ExpireAfterSeconds: seconds(0)}))
	insert(t, s, doc("_id", 1, "at", noon))
	stream, err := s.Stream("db", StreamRequest{Watch: store.Watch{Collection: "c"}, BeforeChange: "required"})
	if err != nil {
		t.Fatal(err)
	}
	s.ExpireTTL(noon.Add(time.Minute))
	event, err := stream.NextEvent()
	if err != nil {
		t.Fatal(err)
	}
	same(t, bsonval.Get(event, "fullDocumentBeforeChange"), doc("_id", 1, "at", noon))
}

func TestTheLogicalClockNeverGoesBack(t *testing.T) {
	s := New(Options{})
	for i, now := range []time.Time{noon, noon, noon.Add(-time.Hour), noon.Add(time.Second), noon} {
		if _, err := s.Run(now, "db", store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{
			doc("_id", i, "stamp", bson.Timestamp{}, "in", doc("stamp", bson.Timestamp{}))}}); err != nil {
			t.Fatal(err)
		}
	}
	entries := s.OplogSince(0)
	for i := 1; i < len(entries); i++ {
		if !entries[i].Time.After(entries[i-1].Time) {
			t.Errorf("entry %d is not later than the one before", i)
		}
	}
	var before bson.Timestamp
	for _, document := range s.Documents("db", "c") {
		stamp := bsonval.Get(document, "stamp").(bson.Timestamp)
		if !stamp.After(before) {
			t.Error("a stamp is not later than the one before")
		}
		before = stamp
		// only the top level is stamped
		same(t, bsonval.Get(document, "in"), doc("stamp", bson.Timestamp{}))
	}
}

// See reserve.go.
func TestAReservedTimestampBecomesVisibleLate(t *testing.T) {
	s := New(Options{})
	publish := func(id string) store.Command {
		return store.Command{Kind: store.Update, Collection: "c", Upsert: true, Filter: doc("_id", id),
			Update: doc("$currentDate", doc("sequence", doc("$type", "timestamp")))}
	}
	early := s.Reserve(noon)
	run(t, s, publish("late start"))
	s.Stamped(early, func() { run(t, s, publish("early start")) })
	run(t, s, publish("last"))
	documents := s.Documents("db", "c")
	stamp := func(i int) bson.Timestamp { return bsonval.Get(documents[i], "sequence").(bson.Timestamp) }
	if !stamp(0).After(stamp(1)) || !stamp(2).After(stamp(0)) || stamp(1) != early {
		t.Errorf("stamps are %v, %v, %v", stamp(0), stamp(1), stamp(2))
	}
}

func TestHelloDescribesTheServer(t *testing.T) {
	for _, standalone := range []bool{false, true} {
		s := New(Options{Standalone: standalone})
		hello := run(t, s, store.Command{Kind: store.Hello}).Document
		same(t, bsonval.Get(hello, "localTime"), noon)
		same(t, bsonval.Get(hello, "isWritablePrimary"), true)
		if bsonval.IsMissing(bsonval.Get(hello, "setName")) != standalone {
			t.Errorf("setName is %v", bsonval.Get(hello, "setName"))
		}
	}
}

func TestUnorderedInsertsContinueAfterErrors(t *testing.T) {
	s := New(Options{})
	documents := []bson.D{doc("_id", 1), doc("_id", 1), doc("_id", a{}), doc("_id", 2)}
	reply, err := s.Run(noon, "db", store.Command{Kind: store.Insert, Collection: "c", Documents: documents})
	var server *store.Error
	if !errors.As(err, &server) || server.Index != 1 || len(server.Others) != 0 || reply.Inserted != 1 {
		t.Errorf("ordered: %v, %d inserted", err, reply.Inserted)
	}
	reply, err = s.Run(noon, "db", store.Command{Kind: store.Insert, Collection: "d", Documents: documents, Unordered: true})
	if !errors.As(err, &server) || server.Index != 1 || len(server.Others) != 1 || server.Others[0].Index != 2 ||
		server.Others[0].Code != mongoerr.InvalidIDField || reply.Inserted != 2 {
		t.Errorf("unordered: %v, %d inserted", err, reply.Inserted)
	}
}

func TestServerGeneratesMissingIDs(t *testing.T) {
	s, again := New(Options{Seed: 5}), New(Options{Seed: 5})
	for _, server := range []*Server{s, again} {
		insert(t, server, doc("x", 1), doc("x", 2))
	}
	documents := s.Documents("db", "c")
	if documents[0][0].Key != "_id" || documents[0][0].Value == documents[1][0].Value {
		t.Errorf("made %v", documents)
	}
	same(t, again.Documents("db", "c"), documents)
}

func TestUnknownCommandsAndNamesAreRefused(t *testing.T) {
	s := New(Options{})
	fail(t, s, mongoerr.CommandNotFound, store.Command{Kind: "foo", Collection: "c"})
	fail(t, s, mongoerr.InvalidNamespace, store.Command{Kind: store.Find})
	fail(t, s, mongoerr.InvalidLength, store.Command{Kind: store.Insert, Collection: "c"})
	fail(t, s, mongoerr.FailedToParse, store.Command{Kind: store.Update, Collection: "c"})
	fail(t, s, mongoerr.BadValue, store.Command{Kind: store.Find, Collection: "c", Filter: bson.D{{Key: "x", Value: bson.M{"a": 1}}}})
	fail(t, s, 15975, store.Command{Kind: store.Find, Collection: "c", Sort: doc("x", 2)})
	if _, err := s.Run(noon, "", store.Command{Kind: store.Find, Collection: "c"}); code(err) != mongoerr.InvalidNamespace {
		t.Error(err)
	}
}

type named string

func TestValuesAreEncodedAsTheDriverDoes(t *testing.T) {
	s := New(Options{})
	raw, _ := bson.Marshal(doc("r", int64(1)))
	kind, value, _ := bson.MarshalValue("v")
	text := "p"
	insert(t, s, bson.D{
		{Key: "_id", Value: 1}, {Key: "time", Value: noon.Add(999 * time.Microsecond)}, {Key: "int", Value: 1 << 40},
		{Key: "bytes", Value: []byte{1}},
		{Key: "raw", Value: bson.Raw(raw)}, {Key: "value", Value: bson.RawValue{Type: kind, Value: value}},
		{Key: "named", Value: named("n")},
		{Key: "documents", Value: []bson.D{doc("x", 1)}}, {Key: "strings", Value: []string{"s"}},
		{Key: "pointer", Value: &text}, {Key: "nil", Value: (*string)(nil)},
		{Key: "null", Value: bson.Null{}}, {Key: "struct", Value: struct{ X uint8 }{7}}, {Key: "kind", Value: store.Find},
	})
	want := bson.D{
		{Key: "_id", Value: int32(1)}, {Key: "time", Value: bson.NewDateTimeFromTime(noon)}, {Key: "int", Value: int64(1 << 40)},
		{Key: "bytes", Value: bson.Binary{Data: []byte{1}}}, {Key: "raw", Value: bson.D{{Key: "r", Value: int64(1)}}},
		{Key: "value", Value: "v"}, {Key: "named", Value: "n"},
		{Key: "documents", Value: bson.A{bson.D{{Key: "x", Value: int32(1)}}}}, {Key: "strings", Value: bson.A{"s"}},
		{Key: "pointer", Value: "p"}, {Key: "nil", Value: nil},
		{Key: "null", Value: nil}, {Key: "struct", Value: bson.D{{Key: "x", Value: int32(7)}}}, {Key: "kind", Value: "find"},
	}
	if got := s.Documents("db", "c")[0]; !bsonval.Identical(got, want) {
		t.Errorf("got %s\nwant %s", bsonval.Format(got), bsonval.Format(want))
	}
}

// Source: the tests of operators in src/mongo/db/update, and pipeline_executor_test.cpp there.
func TestUpdateEventsMatchTheServerOplog(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, row := range []struct {
		before, update bson.D
		pipeline       []bson.D
		updated        bson.D // nil: the event is a replacement
		removed        a
	}{
		{
			before: doc("a", doc("city", "A", "zip", 1)), update: doc("$set", doc("a", doc("city", "B"))),
			updated: doc("a", doc("city", "B")),
		},
		{before: doc("a", doc("city", "A", "zip", 1)), update: doc("$set", doc("a.city", "B")), updated: doc("a.city", "B")},
		{before: doc("a", a{1}), update: doc("$set", doc("a.0", 2)), updated: doc("a.0", 2)},
		{before: doc("a", a{0, 1, 2}), update: doc("$pull", doc("a", 0)), updated: doc("a", a{1, 2})},
		{before: doc("a", a{0, 1, 2}), update: doc("$pop", doc("a", 1)), updated: doc("a", a{0, 1})},
		{before: doc("a", a{0, 1}), update: doc("$push", doc("a", 2)), updated: doc("a.2", 2)},
		{before: doc("a", a{}), update: doc("$push", doc("a", 2)), updated: doc("a", a{2})},
		{before: doc("a", a{0, 1}), update: doc("$push", doc("a", doc("$each", a{2}, "$sort", 1))), updated: doc("a", a{0, 1, 2})},
		{before: doc("a", a{0, 1}), update: doc("$push", doc("a", doc("$each", a{2}, "$slice", -2))), updated: doc("a", a{1, 2})},
		{before: doc("a", a{0, 1}), update: doc("$push", doc("a", doc("$each", a{2}, "$slice", -9))), updated: doc("a.2", 2)},
		{before: doc("a", a{0, 1}), update: doc("$addToSet", doc("a", 2)), updated: doc("a.2", 2)},
		{
			before: doc("a", a{doc("n", 1), doc("n", 2)}), update: doc("$inc", doc("a.$[].n", 1)),
			updated: doc("a", a{doc("n", 2), doc("n", 3)}),
		},
		{
			before: doc("a", a{doc("n", 1, "m", 0), doc("n", 2)}), update: doc("$max", doc("a.$[].n", 2)),
			updated: doc("a.0", doc("n", 2, "m", 0)),
		},
		{before: doc("a", a{doc("n", 1, "m", 0)}), update: doc("$max", doc("a.$[].n", 2)), updated: doc("a.0.n", 2)},
		{before: doc("a", 1), update: doc("$unset", doc("a", "")), updated: doc(), removed: a{"a"}},

		{before: doc("a", 1), pipeline: stages(doc("$set", doc("a", 2)))},
		{before: doc("a", 1, "s", long), pipeline: stages(doc("$set", doc("a", 2))), updated: doc("a", 2)},
		{before: doc("a", 1, "s", long), pipeline: stages(doc("$unset", "a")), updated: doc(), removed: a{"a"}},
		{before: doc("d", doc("n", 1), "s", long), pipeline: stages(doc("$set", doc("d.n", 2))), updated: doc("d", doc("n", 2))},
		{before: doc("d", doc("n", 1, "s", long)), pipeline: stages(doc("$set", doc("d.n", 2))), updated: doc("d.n", 2)},
	} {
		s := New(Options{})
		insert(t, s, append(doc("_id", 1), row.before...))
		stream, err := s.Stream("db", StreamRequest{Watch: store.Watch{Collection: "c"}})
		if err != nil {
			t.Fatal(err)
		}
		run(t, s, store.Command{Kind: store.Update, Collection: "c", Filter: doc("_id", 1), Update: row.update, Pipeline: row.pipeline})
		event, err := stream.NextEvent()
		if err != nil {
			t.Fatal(err)
		}
		if row.updated == nil {
			same(t, bsonval.Get(event, "operationType"), "replace")
			same(t, bsonval.Get(event, "fullDocument"), s.Documents("db", "c")[0])
			continue
		}
		description, _ := bsonval.Get(event, "updateDescription").(bson.D)
		same(t, bsonval.Get(description, "updatedFields"), row.updated)
		same(t, bsonval.Get(description, "removedFields"), append(a{}, row.removed...))
	}
}
