package mongostore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

var increment = store.Command{
	Point: "test.lose", Kind: store.Update, Collection: "c",
	Filter: bson.D{{Key: "_id", Value: int32(1)}},
	Update: bson.D{{Key: "$inc", Value: bson.D{{Key: "n", Value: int32(1)}}}},
}

func TestAWriteWhoseReplyIsLostIsAppliedOnce(t *testing.T) {
	t.Parallel() // the driver waits half a second before it rechecks the server
	server := newServer(t)
	for _, c := range []struct {
		losses  int32
		unknown bool
	}{{1, false}, {2, true}} {
		lossy := &lossyDialer{Dialer: server.Dialer(), marker: []byte(increment.Point)}
		s := mongostore.New(connect(t, options.Client().SetDialer(lossy)).Database("d"))
		if _, err := s.Run(t.Context(), store.Command{Kind: store.Delete, Collection: "c"}); err != nil {
			t.Fatal(err)
		}
		first := store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{increment.Filter}}
		if _, err := s.Run(t.Context(), first); err != nil {
			t.Fatal(err)
		}
		lossy.losses.Store(c.losses)
		reply, err := s.Run(t.Context(), increment)
		if errors.Is(err, store.ErrUnknownOutcome) != c.unknown || (err != nil) != c.unknown {
			t.Errorf("after %d losses the error is %v", c.losses, err)
		}
		if !c.unknown && reply.Modified != 1 {
			t.Errorf("after %d losses the reply is %+v", c.losses, reply)
		}
		if left := lossy.losses.Load(); left != 0 {
			t.Errorf("%d replies were not lost: the driver did not try again", left)
		}
		found, err := s.Run(t.Context(), store.Command{Kind: store.Find, Collection: "c"})
		if err != nil || len(found.Documents) != 1 || found.Documents[0][1].Value != int32(1) {
			t.Errorf("after %d losses there is %v, %v", c.losses, found.Documents, err)
		}
	}
}

// The lost reply is the one with the changes, so the driver must ask for them again, and not for
// those before.
func TestStreamResumesAfterALostReplyWithoutGapsOrDuplicates(t *testing.T) {
	t.Parallel() // the driver waits half a second before it rechecks the server
	lossy := &lossyDialer{Dialer: newServer(t).Dialer(), marker: []byte("test.stream")}
	s := mongostore.New(connect(t, options.Client().SetDialer(lossy)).Database("d"))
	stream, err := s.Watch(t.Context(), store.Watch{Point: "test.stream", Collection: "c"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := stream.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}()
	for id := range int32(10) {
		insert := store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{{{Key: "_id", Value: id}}}}
		if _, err := s.Run(t.Context(), insert); err != nil {
			t.Fatal(err)
		}
		change, err := stream.Next(t.Context())
		if err != nil || change.Key[0].Value != id {
			t.Fatalf("change %d is %+v, %v", id, change, err)
		}
		lossy.losses.Store(id % 2)
	}
}

// Otherwise, resuming a stream that was idle for hours would make the server scan hours of oplog.
func TestIdleStreamAdvancesItsResumeToken(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	getMores := 0
	monitor := &event.CommandMonitor{Succeeded: func(_ context.Context, e *event.CommandSucceededEvent) {
		if e.CommandName == "getMore" {
			if getMores++; getMores == 2 {
				cancel()
			}
		}
	}}
	client := options.Client().SetDialer(newServer(t).Dialer()).SetMonitor(monitor)
	s := mongostore.New(connect(t, client).Database("d"))
	stream, err := s.Watch(t.Context(), store.Watch{Collection: "c", MaxAwait: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	began := stream.Token()
	other := store.Command{Kind: store.Insert, Collection: "other", Documents: []bson.D{{{Key: "_id", Value: int32(1)}}}}
	if _, err := s.Run(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	if change, err := stream.Next(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(change, err)
	}
	if reflect.DeepEqual(stream.Token(), began) {
		t.Error("the resume token did not advance")
	}
	if err := stream.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCloseInterruptsAWaitingNext(t *testing.T) {
	getMoreSent := make(chan struct{}, 1)
	monitor := &event.CommandMonitor{Started: func(_ context.Context, e *event.CommandStartedEvent) {
		if e.CommandName == "getMore" {
			getMoreSent <- struct{}{}
		}
	}}
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()).SetMonitor(monitor))
	stream, err := mongostore.New(client.Database("d")).Watch(t.Context(), store.Watch{Collection: "c", MaxAwait: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() {
		_, err := stream.Next(t.Context())
		ended <- err
	}()
	<-getMoreSent
	if err := stream.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-ended; !errors.Is(err, store.ErrStreamClosed) {
		t.Errorf("Next returned %v", err)
	}
}

func TestFailedGetMoreIsAnErrorNotAShortResult(t *testing.T) {
	t.Parallel()
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()))
	s := mongostore.New(client.Database("d"))
	const tooLarge = 9 << 20 // for two in one reply
	for id := range int32(2) {
		insert := store.Command{
			Kind: store.Insert, Collection: "c",
			Documents: []bson.D{{{Key: "_id", Value: id}, {Key: "data", Value: make([]byte, tooLarge)}}},
		}
		if _, err := s.Run(t.Context(), insert); err != nil {
			t.Fatal(err)
		}
	}
	find := store.Command{Kind: store.Find, Collection: "c"}
	if reply, err := s.Run(t.Context(), find); err != nil || len(reply.Documents) != 2 {
		t.Fatalf("%d documents, %v", len(reply.Documents), err)
	}
	const cappedPositionLost = 136
	failOnce(t, client, "getMore", cappedPositionLost)
	var refused *store.Error
	if reply, err := s.Run(t.Context(), find); !errors.As(err, &refused) || refused.Code != cappedPositionLost || reply.Documents != nil {
		t.Errorf("%d documents, %v", len(reply.Documents), err)
	}
}

// failOnce makes the server fail the next command of that name.
func failOnce(t *testing.T, client *mongo.Client, command string, code int) {
	t.Helper()
	err := client.Database("admin").RunCommand(t.Context(), bson.D{
		{Key: "configureFailPoint", Value: "failCommand"},
		{Key: "mode", Value: bson.D{{Key: "times", Value: 1}}},
		{Key: "data", Value: bson.D{{Key: "failCommands", Value: bson.A{command}}, {Key: "errorCode", Value: code}}},
	}).Err()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAReadTakesOneRoundTrip(t *testing.T) {
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()))
	s := mongostore.New(client.Database("d"))
	many := store.Command{Kind: store.Insert, Collection: "c"}
	for id := range int32(300) { // more than a server sends at once by default
		many.Documents = append(many.Documents, bson.D{{Key: "_id", Value: id}})
	}
	if _, err := s.Run(t.Context(), many); err != nil {
		t.Fatal(err)
	}
	failOnce(t, client, "getMore", 1)
	for _, kind := range []store.Kind{store.Find, store.Aggregate} {
		reply, err := s.Run(t.Context(), store.Command{Kind: kind, Collection: "c", Pipeline: []bson.D{}})
		if err != nil || len(reply.Documents) != 300 {
			t.Errorf("%s: %d documents, %v", kind, len(reply.Documents), err)
		}
	}
}

func TestInvalidatedStreamReturnsErrStreamEnded(t *testing.T) {
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()))
	s := mongostore.New(client.Database("d"))
	if _, err := s.Run(t.Context(), store.Command{Kind: store.CreateCollection, Collection: "c"}); err != nil {
		t.Fatal(err)
	}
	stream, err := s.Watch(t.Context(), store.Watch{Collection: "c"})
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Database("d").Collection("c").Drop(t.Context()); err != nil {
		t.Fatal(err)
	}
	var operations []string
	for err == nil {
		var change store.Change
		if change, err = stream.Next(t.Context()); err == nil {
			operations = append(operations, change.Operation)
		}
	}
	if !errors.Is(err, mongostore.ErrStreamEnded) || !slices.Equal(operations, []string{"drop", "invalidate"}) {
		t.Errorf("after %v: %v", operations, err)
	}
	if err := stream.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCancelledCommandHasAnUnknownOutcome(t *testing.T) {
	s := mongostore.New(connect(t, options.Client().SetDialer(newServer(t).Dialer())).Database("d"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Run(ctx, increment); !errors.Is(err, store.ErrUnknownOutcome) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// lossyDialer makes connections that lose the reply to a command with the marker, after the server
// has applied it, as often as losses says.
type lossyDialer struct {
	*wire.Dialer
	marker []byte
	losses atomic.Int32
}

func (d *lossyDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.Dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &lossyConn{Conn: conn, dialer: d}, nil
}

type lossyConn struct {
	net.Conn
	dialer *lossyDialer
	losing atomic.Bool
}

func (c *lossyConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, c.dialer.marker) && c.dialer.losses.Load() > 0 {
		c.dialer.losses.Add(-1)
		c.losing.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *lossyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.losing.Load() {
		return 0, errors.Join(io.ErrUnexpectedEOF, c.Conn.Close())
	}
	return n, err
}

// weakURI asks for the weakest read preference and concerns.
const weakURI = "mongodb://model.test:27017/?readPreference=secondary&readConcernLevel=local&w=1&journal=false"

// The protocol is safe only if commands carry their concerns and their comment, and none of the
// client's own settings.
func TestDriverCommandsMatchGolden(t *testing.T) {
	sent := &recorder{}
	encoding := &options.BSONOptions{IntMinSize: true, NilSliceAsEmpty: true}
	client := connect(t, options.Client().ApplyURI(weakURI).SetDialer(newServer(t).Dialer()).SetBSONOptions(encoding).
		SetMonitor(&event.CommandMonitor{Started: sent.record, Succeeded: sent.succeeded}))
	s := mongostore.New(client.Database("d"))
	one, set := bson.D{{Key: "_id", Value: int64(1)}}, bson.D{{Key: "$set", Value: bson.D{{Key: "a", Value: int64(1)}}}}
	by, seconds := bson.D{{Key: "a", Value: int32(-1)}}, int32(60)
	pipeline := []bson.D{{{Key: "$set", Value: bson.D{{Key: "at", Value: "$$NOW"}}}}}
	indexes := []store.Index{{Name: "a", Keys: append(slices.Clone(by), one...), Unique: true}, {
		Name: "b", Keys: bson.D{{Key: "b", Value: int32(1)}}, Sparse: true, Hidden: true, ExpireAfterSeconds: &seconds,
		Options: bson.D{{Key: "collation", Value: bson.D{{Key: "locale", Value: "simple"}}}},
	}, {Name: "c", Keys: bson.D{{Key: "c", Value: int32(1)}}, Partial: one}}
	for _, command := range []store.Command{
		{Kind: store.CreateCollection},
		{Kind: store.CreateIndexes, Indexes: indexes},
		{Kind: store.Insert, Documents: []bson.D{one}},
		{Kind: store.Insert, Documents: []bson.D{{{Key: "_id", Value: "2"}, {Key: "a", Value: "b"}}}, Unordered: true},
		{Kind: store.Update, Filter: one, Update: set},
		{Kind: store.Update, Pipeline: pipeline, Multi: true},
		{Kind: store.Update, Filter: one, Update: set, Upsert: true},
		{Kind: store.Update, Filter: one, Update: set, Upsert: true, Multi: true},
		{Kind: store.Update, Statements: []store.Statement{{Filter: one, Update: set, Upsert: true}, {Pipeline: pipeline}}},
		{
			Kind:       store.Update,
			Statements: []store.Statement{{Filter: one, Update: set, Upsert: true, Multi: true}, {Pipeline: pipeline, Multi: true}},
			Unordered:  true,
		},
		{Kind: store.FindAndModify, Update: set},
		{Kind: store.FindAndModify, Filter: one, Sort: by, Projection: by, Pipeline: pipeline, Upsert: true, ReturnBefore: true},
		{Kind: store.FindAndModify, Update: set, NoRetry: true},
		{
			Kind: store.FindAndModify, Filter: one, Sort: by, Projection: by, Pipeline: pipeline, Upsert: true,
			ReturnBefore: true, Hint: "_id_", NoRetry: true,
		},
		{Kind: store.Find},
		{Kind: store.Find, Filter: one, Sort: by, Limit: 5, Projection: by, Hint: "_id_", After: bson.Timestamp{T: 1, I: 2}},
		{Kind: store.Aggregate, Pipeline: []bson.D{{{Key: "$match", Value: one}}}, After: bson.Timestamp{T: 1, I: 2}},
		{Kind: store.Delete, Filter: one},
		{Kind: store.Delete, Multi: true},
		{Kind: store.ListIndexes},
		{Kind: store.ListCollections},
		{Kind: store.Hello},
	} {
		command.Point, command.Collection = "test.point", "c"
		if _, err := s.Run(t.Context(), command); err != nil {
			t.Fatalf("%s: %v", command.Kind, err)
		}
	}
	watch := store.Watch{
		Point: "test.point", Collection: "c", MaxAwait: 5 * time.Millisecond,
		Pipeline: []bson.D{{{Key: "$match", Value: one}}},
	}
	for range 2 {
		stream, err := s.Watch(t.Context(), watch)
		if err != nil {
			t.Fatal(err)
		}
		watch.ResumeAfter = stream.Token()
		ctx, cancel := context.WithCancel(t.Context())
		sent.onGetMore = cancel
		if _, err := stream.Next(ctx); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if err := stream.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
	sent.compare(t, "testdata/commands.txt")
}

// recorder records the commands that the driver sends, and calls onGetMore after each getMore.
type recorder struct {
	lines     []string
	sessions  map[string]bool
	onGetMore func()
}

func (r *recorder) succeeded(_ context.Context, e *event.CommandSucceededEvent) {
	if e.CommandName == "getMore" {
		r.onGetMore()
	}
}

func (r *recorder) record(_ context.Context, e *event.CommandStartedEvent) {
	if r.sessions == nil {
		r.sessions = map[string]bool{}
	}
	r.sessions[e.Command.Lookup("lsid").String()] = true
	var command bson.D
	if err := bson.Unmarshal(e.Command, &command); err != nil {
		panic(err)
	}
	line, err := bson.MarshalExtJSON(withoutVolatile(command), true, false)
	if err != nil {
		panic(err)
	}
	r.lines = append(r.lines, e.CommandName+" "+string(line))
}

// withoutVolatile drops the fields that differ between runs.
func withoutVolatile(value any) any {
	switch value := value.(type) {
	case bson.D:
		kept := bson.D{}
		for _, field := range value {
			if !slices.Contains([]string{"lsid", "$clusterTime", "txnNumber", "getMore", "cursors", "_data"}, field.Key) {
				kept = append(kept, bson.E{Key: field.Key, Value: withoutVolatile(field.Value)})
			}
		}
		return kept
	case bson.A:
		for i := range value {
			value[i] = withoutVolatile(value[i])
		}
	}
	return value
}

func (r *recorder) compare(t *testing.T, file string) {
	golden.Compare(t, file, strings.Join(r.lines, "\n")+"\n")
	if len(r.sessions) != 1 { // a server keeps each for half an hour
		t.Errorf("one command after the other used %d sessions", len(r.sessions))
	}
}

// One command goes through the adapter, the driver, a pipe, the wire server and the model, and
// back.
func BenchmarkFindThroughDriverAndWire(b *testing.B) {
	s := mongostore.New(connect(b, options.Client().SetDialer(newServer(b).Dialer())).Database("d"))
	document := bson.D{{Key: "_id", Value: int32(1)}}
	insert := store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{document}}
	if _, err := s.Run(b.Context(), insert); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		found, err := s.Run(b.Context(), store.Command{Kind: store.Find, Collection: "c", Filter: document})
		if err != nil || len(found.Documents) != 1 {
			b.Fatal(found, err)
		}
	}
}

func TestListIndexesIsRetriedAfterALostReply(t *testing.T) {
	lossy := &lossyDialer{Dialer: newServer(t).Dialer(), marker: []byte("listIndexes")}
	s := mongostore.New(connect(t, options.Client().SetDialer(lossy)).Database("d"))
	if _, err := s.Run(t.Context(), store.Command{Kind: store.CreateCollection, Collection: "c"}); err != nil {
		t.Fatal(err)
	}
	lossy.losses.Store(1)
	listed, err := s.Run(t.Context(), store.Command{Kind: store.ListIndexes, Collection: "c"})
	if err != nil || len(listed.Documents) != 1 || lossy.losses.Load() != 0 {
		t.Errorf("%v, %v", listed.Documents, err)
	}
}

// A standalone rejects commitQuorum, and so does Amazon DocumentDB.
func TestCreateIndexesFallsBackWithoutCommitQuorum(t *testing.T) {
	const notSupported, unauthorized = 303, 13
	for name, c := range map[string]struct {
		standalone bool
		refusal    int // of the first command
		want       []string
		fails      bool
	}{
		"a replica set":     {want: []string{"majority"}},
		"a standalone":      {standalone: true, want: []string{"majority", ""}},
		"Amazon DocumentDB": {refusal: notSupported, want: []string{"majority", ""}},
		"unauthorized":      {refusal: unauthorized, want: []string{"majority"}, fails: true},
	} {
		var quorums []string
		opts := options.Client().SetDialer(serverWith(t, mongosim.Options{Standalone: c.standalone}).Dialer()).SetTimeout(time.Minute)
		opts.SetMonitor(&event.CommandMonitor{Started: func(_ context.Context, e *event.CommandStartedEvent) {
			if include, err := e.Command.LookupErr("includeBuildUUIDs"); e.CommandName == "listIndexes" &&
				(err != nil || !include.Boolean()) {
				t.Error("the server may list indexes that it is still building, and does not say which")
			}
			if e.CommandName == "createIndexes" {
				if limit, err := e.Command.LookupErr("maxTimeMS"); err == nil {
					t.Errorf("the server may build an index for %v ms", limit)
				}
				quorum, _ := e.Command.Lookup("commitQuorum").StringValueOK()
				quorums = append(quorums, quorum)
			}
		}})
		client := connect(t, opts)
		if c.refusal != 0 {
			failOnce(t, client, "createIndexes", c.refusal)
		}
		s := mongostore.New(client.Database("d"))
		index := store.Index{Name: "x_1", Keys: bson.D{{Key: "x", Value: int32(1)}}}
		ctx := t.Context()
		if !c.standalone { // neither a start-up deadline nor the client's timeout may limit the build
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Hour)
			defer cancel()
		}
		_, err := s.Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: "c", Indexes: []store.Index{index}})
		if (err != nil) != c.fails || !slices.Equal(quorums, c.want) {
			t.Errorf("%s: asked for %q, want %q; %v", name, quorums, c.want, err)
		}
		if c.fails {
			continue
		}
		listed, err := s.Run(t.Context(), store.Command{Kind: store.ListIndexes, Collection: "c"})
		if err != nil || len(listed.Documents) != 2 {
			t.Errorf("%s: %v, %v", name, listed.Documents, err)
		}
	}
}

func TestListIndexesFallsBackWithoutBuildUUIDs(t *testing.T) {
	client := connect(t, options.Client().SetDialer(newServer(t).Dialer()))
	s := mongostore.New(client.Database("d"))
	if _, err := s.Run(t.Context(), store.Command{Kind: store.CreateCollection, Collection: "c"}); err != nil {
		t.Fatal(err)
	}
	const unknownField = 40415
	failOnce(t, client, "listIndexes", unknownField)
	listed, err := s.Run(t.Context(), store.Command{Kind: store.ListIndexes, Collection: "c"})
	if err != nil || len(listed.Documents) != 1 {
		t.Errorf("%v, %v", listed.Documents, err)
	}
}
