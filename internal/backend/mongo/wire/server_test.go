package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/testutil/realmongo"
)

func TestMain(m *testing.M) { realmongo.TestMain(m) }

// client is the other end of a connection.
type client struct {
	*testing.T
	conn net.Conn
}

func newServer(t *testing.T, options mongosim.Options, report func(error)) *Server {
	server := NewServer(Options{Model: mongosim.New(options), Report: report})
	t.Cleanup(server.Close)
	return server
}

func dial(t *testing.T, server *Server) *client {
	t.Helper()
	dialer := server.Dialer()
	dialer.Streaming = true
	conn, err := dialer.DialContext(t.Context(), "tcp", "model.test:27017")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &client{t, conn}
}

// d makes a document of alternating keys and values.
func d(pairs ...any) bson.D {
	made := bson.D{}
	for i := 0; i < len(pairs); i += 2 {
		made = append(made, bson.E{Key: pairs[i].(string), Value: pairs[i+1]})
	}
	return made
}

// call sends a command to the database "d" and returns the reply, or an empty one if the connection
// failed, which fails the test. It may be called from any goroutine.
func (c *client) call(command bson.D) bson.Raw {
	c.Helper()
	c.send(encode(opMsg, flags(0), body(append(command, bson.E{Key: "$db", Value: "d"}))))
	return c.receive(headerSize + 5)
}

func (c *client) send(message []byte) {
	c.Helper()
	if _, err := c.conn.Write(message); err != nil {
		c.Error(err)
	}
}

// receive reads a reply whose document starts at the offset.
func (c *client) receive(offset int) bson.Raw {
	c.Helper()
	length := make([]byte, 4)
	if _, err := io.ReadFull(c.conn, length); err != nil {
		c.Error(err)
		return document(bson.D{})
	}
	reply := make([]byte, binary.LittleEndian.Uint32(length))
	if _, err := io.ReadFull(c.conn, reply[4:]); err != nil {
		c.Error(err)
		return document(bson.D{})
	}
	return reply[offset:]
}

// ok runs the command and requires success.
func (c *client) ok(command bson.D) bson.Raw {
	c.Helper()
	reply := c.call(command)
	if !succeeded(reply) {
		c.Fatalf("%v: %v", command, reply)
	}
	return reply
}

func succeeded(reply bson.Raw) bool {
	ok, _ := reply.Lookup("ok").AsInt64OK()
	return ok == 1
}

// code runs the command and requires the error code.
func (c *client) code(command bson.D, want int32) {
	c.Helper()
	reply := c.call(command)
	if got, _ := reply.Lookup("code").AsInt64OK(); succeeded(reply) || got != int64(want) {
		c.Errorf("%v: got %v, want code %d", command, reply, want)
	}
}

func lsid(b byte) bson.D { return d("id", bson.Binary{Subtype: 4, Data: bytes.Repeat([]byte{b}, 16)}) }

func increment(session byte, number int64) bson.D {
	return d("update", "c", "lsid", lsid(session), "txnNumber", number, "updates", bson.A{
		d("q", d("_id", int32(1)), "u", d("$inc", d("n", int32(1))), "upsert", true),
	})
}

func (c *client) counter() int32 {
	c.Helper()
	return c.ok(d("find", "c", "filter", one)).Lookup("cursor", "firstBatch", "0", "n").Int32()
}

func TestHelloDescribesAReplicaSetMember(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	modern := c.ok(d("hello", int32(1)))
	c.send(encode(opQuery, flags(0), []byte("admin.$cmd\x00"), make([]byte, 8), document(d("isMaster", int32(1)))))
	legacy := c.receive(headerSize + 20)
	for _, hello := range []bson.Raw{modern, legacy} {
		if hello.Lookup("me").StringValue() != "model.test:27017" || hello.Lookup("setName").StringValue() == "" ||
			hello.Lookup("maxWireVersion").Int32() != 25 || !hello.Lookup("isWritablePrimary").Boolean() {
			t.Errorf("got %v", hello)
		}
		if _, err := hello.LookupErr("topologyVersion", "counter"); err != nil {
			t.Error("hello has no topologyVersion")
		}
	}
	if !legacy.Lookup("ismaster").Boolean() {
		t.Errorf("got %v", legacy)
	}
	c.send(encode(opQuery, flags(0), []byte("admin.$cmd\x00"), make([]byte, 8), document(d("buildinfo", int32(1)))))
	if reply := c.receive(headerSize + 20); reply.Lookup("version").IsZero() {
		t.Errorf("want the version for buildinfo, which Java's driver 3 sends in its handshake; got %v", reply)
	}
	c.send(encode(opQuery, flags(0), []byte("admin.$cmd\x00"), make([]byte, 8), document(ping)))
	if reply := c.receive(headerSize + 20); reply.Lookup("code").Int32() != codeUnsupportedOpQuery {
		t.Errorf("got %v", reply)
	}
}

func TestUnsupportedAndInvalidCommandsAreRefused(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.code(d("dance", int32(1)), codeCommandNotFound)
	for _, name := range []string{"validate", "mapReduce"} {
		c.code(d(name, "c"), codeNotImplemented)
	}
	c.ok(d("logout", int32(1)))
	c.code(d("explain", d("dance", "c")), codeCommandNotFound)
	c.code(d("explain", d("bulkWrite", int32(1))), codeNotImplemented)
	c.code(d("explain", d("insert", "c", "documents", bson.A{one})), codeIllegalOperation)
	c.code(d("killCursors", "c", "cursors", bson.A{}), codeBadValue)
	for name, code := range map[string]int32{"": codeCannotCreateIndex, "*": codeBadValue} {
		c.code(d("createIndexes", "c", "indexes", bson.A{d("key", d("a", int32(1)), "name", name)}), code)
	}
	c.code(d("find", "c", "collation", d("locale", "de", "strength", int32(4))), codeNotImplemented)
	c.code(d("create", "c", "collation", d("locale", "de", "strength", int32(5))), codeNotImplemented)
	c.ok(d("find", "c", "collation", d("locale", "simple")))
	c.code(d("ping", int32(1), "startTransaction", true), codeInvalidOptions)
	c.code(d("find", "c", "fliter", d()), codeUnknownField)
	c.code(d("aggregate", "c", "pipeline", bson.A{d("$count", "n")}), codeFailedToParse)
	c.code(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$geoNear", d())}), codeNotImplemented)
	c.code(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$geo", d())}), 40324)
	c.code(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$changeStream", int32(1))}), 50808)
	c.code(d("find", "c", "filter", "text"), codeTypeMismatch)
	c.code(d("find", "c", "batchSize", int32(-1)), codeBadValue)
	c.code(d("find", "c", "lsid", lsid(1), "txnNumber", int64(1)), codeNotARetryableWrite)
	c.ok(d("ping", int32(1)))
}

func level(level string) bson.D { return d("level", level) }

func TestAReadConcernMustSuitTheCommand(t *testing.T) {
	insert := d("insert", "c", "documents", bson.A{d("_id", "x")})
	find := d("find", "c")
	stream := d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$changeStream", d())})
	starts := d("lsid", lsid(1), "txnNumber", int64(1), "autocommit", false, "startTransaction", true)
	for name, c := range map[string]struct {
		command bson.D
		code    int32
	}{
		"a write that says nothing":   {slices.Concat(insert, d("readConcern", d())), 0},
		"a write with the default":    {slices.Concat(insert, d("readConcern", level("local"))), 0},
		"a write with majority":       {slices.Concat(insert, d("readConcern", level("majority"))), codeInvalidOptions},
		"a write with snapshot":       {slices.Concat(insert, d("readConcern", level("snapshot"))), codeInvalidOptions},
		"an update with linearizable": {slices.Concat(increment(2, 1), d("readConcern", level("linearizable"))), codeInvalidOptions},
		"a delete with available": {
			d("delete", "c", "deletes", bson.A{d("q", d(), "limit", int32(0))}, "readConcern", level("available")),
			codeInvalidOptions,
		},
		"a read with available":        {slices.Concat(find, d("readConcern", level("available"))), 0},
		"a transaction with majority":  {slices.Concat(insert, starts, d("readConcern", level("majority"))), 0},
		"a transaction, linearizable":  {slices.Concat(find, starts, d("readConcern", level("linearizable"))), codeInvalidOptions},
		"a transaction with available": {slices.Concat(find, starts, d("readConcern", level("available"))), codeInvalidOptions},
		"a stream with majority":       {slices.Concat(stream, d("readConcern", level("majority"))), 0},
		"a stream with local":          {slices.Concat(stream, d("readConcern", level("local"))), codeInvalidOptions},
		"a transaction at a time": {slices.Concat(find, starts,
			d("readConcern", d("level", "snapshot", "atClusterTime", bson.Timestamp{T: 1}))),
			codeNotImplemented},
	} {
		t.Run(name, func(t *testing.T) {
			client := dial(t, newServer(t, mongosim.Options{}, nil))
			if c.code == 0 {
				client.ok(c.command)
			} else {
				client.code(c.command, c.code)
			}
		})
	}
}

func TestReadPreferenceIsValidated(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	for _, mode := range readModes {
		c.ok(d("find", "c", "$readPreference", d("mode", mode)))
	}
	c.code(d("find", "c", "$readPreference", d("mode", "sometimes")), codeBadValue)
	c.code(d("find", "c", "$readPreference", d("mode", int32(1))), codeTypeMismatch)
	c.code(d("find", "c", "$readPreference", d()), codeNoSuchKey)
}

func TestSnapshotOlderThanMongoDBHistoryIsRefused(t *testing.T) {
	now := &clock{now: fixedNow()}
	server := NewServer(Options{Model: mongosim.New(mongosim.Options{}), Now: now.read})
	t.Cleanup(server.Close)
	c := dial(t, server)
	c.ok(d("insert", "c", "documents", bson.A{one}))
	find := func(age int64) bson.D {
		at := bson.Timestamp{T: uint32(fixedNow().Unix() + 400 - age), I: 1}
		return d("find", "c", "readConcern", d("level", "snapshot", "atClusterTime", at))
	}
	now.advance(400 * time.Second)
	c.ok(d("insert", "c", "documents", bson.A{two}))
	if n := batchLength(t, c.ok(find(300)), "firstBatch"); n != 1 {
		t.Errorf("300 s ago there were %d documents; want 1", n)
	}
	c.code(find(301), codeSnapshotTooOld)
}

func TestDatabaseNameIsValidated(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	for name, row := range map[string]struct {
		command bson.D
		code    int64
	}{
		"none":         {d("ping", int32(1)), 40571},
		"empty":        {d("ping", int32(1), "$db", ""), codeInvalidNamespace},
		"with a dot":   {d("ping", int32(1), "$db", "a.b"), codeInvalidNamespace},
		"with a space": {d("find", "c", "$db", "a b"), codeInvalidNamespace},
		"too long":     {d("ping", int32(1), "$db", strings.Repeat("a", 64)), codeInvalidNamespace},
		"a number":     {d("ping", int32(1), "$db", int32(1)), codeTypeMismatch},
		"twice":        {d("ping", int32(1), "$db", "a", "$db", "a"), codeDuplicateField},
		"field twice":  {d("find", "c", "limit", int32(1), "limit", int32(2), "$db", "a"), codeDuplicateField},
		"good":         {d("ping", int32(1), "$db", strings.Repeat("a", 63)), 0},
		"the oplog":    {d("find", "oplog.rs", "$db", "local"), codeNotImplemented},
		"of users":     {d("ping", int32(1), "$db", "$external"), 0},
	} {
		c.send(encode(opMsg, flags(0), body(row.command)))
		reply := c.receive(headerSize + 5)
		if code, _ := reply.Lookup("code").AsInt64OK(); code != row.code || succeeded(reply) != (row.code == 0) {
			t.Errorf("%s: got %v; want code %d", name, reply, row.code)
		}
	}
}

func TestRetryableWriteIsAppliedOnce(t *testing.T) {
	server := newServer(t, mongosim.Options{}, nil)
	c, other := dial(t, server), dial(t, server)
	first := c.ok(increment(1, 1))
	again := other.ok(increment(1, 1))
	for _, field := range []string{"n", "nModified", "upserted"} {
		if !first.Lookup(field).Equal(again.Lookup(field)) {
			t.Errorf("the first reply is %v, the second %v", first, again)
		}
	}
	if again.Lookup("retriedStmtIds", "0").AsInt64() != 0 {
		t.Errorf("a retry is not marked in retriedStmtIds: %v", again)
	}
	c.ok(increment(2, 1)) // another session
	c.ok(increment(1, 2))
	c.code(increment(1, 1), codeTransactionTooOld)
	if n := c.counter(); n != 3 {
		t.Errorf("applied %d times, want 3", n)
	}
	c.ok(d("endSessions", bson.A{lsid(1)}))
	c.ok(increment(1, 1))
	c.code(d("insert", "c", "documents", bson.A{two}, "txnNumber", int64(1)), codeInvalidOptions)
	c.code(d("update", "c", "lsid", lsid(1), "txnNumber", int64(9), "updates", bson.A{
		d("q", d(), "u", d("$inc", d("n", int32(1))), "multi", true),
	}), codeInvalidOptions)
}

func TestConcurrentRetriesAreAppliedOnce(t *testing.T) {
	server := newServer(t, mongosim.Options{}, nil)
	var all sync.WaitGroup
	for range 8 {
		c := dial(t, server)
		all.Go(func() {
			for number := range int64(50) {
				reply := c.call(increment(1, number))
				code, _ := reply.Lookup("code").AsInt64OK()
				if !succeeded(reply) && code != codeTransactionTooOld {
					t.Errorf("got %v", reply)
				}
			}
		})
	}
	all.Wait()
	if n := dial(t, server).counter(); n != 50 {
		t.Errorf("applied %d times, want 50", n)
	}
}

func TestAStandaloneHasNoTransactionNumbers(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{Standalone: true}, nil))
	c.code(increment(1, 1), codeIllegalOperation)
	if _, err := c.ok(d("hello", int32(1))).LookupErr("setName"); err == nil {
		t.Error("a standalone has a set name")
	}
}

func TestWriteErrorsAreListedInTheReply(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	three := d("_id", int32(3))
	c.ok(d("insert", "c", "documents", bson.A{two}))
	unordered := c.ok(d("insert", "c", "ordered", false, "documents", bson.A{one, two, three}))
	if unordered.Lookup("n").AsInt64() != 2 || unordered.Lookup("writeErrors", "0", "index").AsInt64() != 1 ||
		unordered.Lookup("writeErrors", "0", "keyValue", "_id").AsInt64() != 2 {
		t.Errorf("got %v", unordered)
	}
	ordered := c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(4)), two, d("_id", int32(5))}))
	if ordered.Lookup("n").AsInt64() != 1 {
		t.Errorf("got %v", ordered)
	}
	updated := c.ok(d("update", "c", "ordered", false, "updates", bson.A{
		d("q", one, "u", d("$set", d("_id", int32(9)))),
		d("q", one, "u", d("$set", d("a", int32(1)))),
		d("q", d("_id", int32(7)), "u", d("$set", d("a", int32(1))), "upsert", true),
	}))
	if updated.Lookup("n").AsInt64() != 2 || updated.Lookup("nModified").AsInt64() != 1 ||
		updated.Lookup("writeErrors", "0", "index").AsInt64() != 0 || updated.Lookup("upserted", "0", "index").AsInt64() != 2 {
		t.Errorf("got %v", updated)
	}
	// documents modified before the error are not counted
	c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(8), "b", "text")}))
	many := c.ok(d("update", "c", "updates", bson.A{d("q", d(), "u", d("$inc", d("b", int32(1))), "multi", true)}))
	changed := c.ok(d("count", "c", "query", d("b", int32(1)))).Lookup("n").AsInt64()
	if many.Lookup("n").AsInt64() != 0 || many.Lookup("nModified").AsInt64() != 0 ||
		many.Lookup("writeErrors", "0", "code").AsInt64() != 14 || changed == 0 {
		t.Errorf("%d were changed, got %v", changed, many)
	}
}

func TestFindAndModifyReportsLastErrorObject(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	change := func(more ...any) bson.Raw {
		command := d("findAndModify", "c", "query", one, "update", d("$inc", d("n", int32(1))))
		return c.ok(append(command, d(more...)...))
	}
	for _, step := range []struct {
		reply    bson.Raw
		n        int64
		existing bool
		value    any
	}{
		{change(), 0, false, nil},
		{change("upsert", true), 1, false, nil},
		{change(), 1, true, int32(1)},
		{change("new", true), 1, true, int32(3)},
	} {
		last := step.reply.Lookup("lastErrorObject")
		value, _ := step.reply.Lookup("value").DocumentOK()
		number, _ := value.Lookup("n").AsInt64OK()
		want, _ := step.value.(int32)
		if last.Document().Lookup("n").AsInt64() != step.n || last.Document().Lookup("updatedExisting").Boolean() != step.existing ||
			(value == nil) != (step.value == nil) || number != int64(want) {
			t.Errorf("got %v, want %+v", step.reply, step)
		}
	}
}

func TestCursorReturnsBatchesAndClosesWhenExhausted(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	documents := bson.A{}
	for id := range int32(250) {
		documents = append(documents, d("_id", id))
	}
	c.ok(d("insert", "c", "documents", documents))
	reply := c.ok(d("find", "c"))
	if n := batchLength(t, reply, "firstBatch"); n != firstBatch {
		t.Errorf("the first batch has %d documents", n)
	}
	id := reply.Lookup("cursor", "id").Int64()
	c.code(d("getMore", id, "collection", "other"), codeUnauthorized)
	c.code(d("getMore", id, "collection", "c", "maxTimeMS", int64(1000)), codeBadValue)
	reply = c.ok(d("getMore", id, "collection", "c", "batchSize", int32(100), "readConcern", level("snapshot")))
	if n := batchLength(t, reply, "nextBatch"); n != 100 || reply.Lookup("cursor", "id").Int64() != id {
		t.Errorf("the second batch has %d documents", n)
	}
	reply = c.ok(d("getMore", id, "collection", "c"))
	if n := batchLength(t, reply, "nextBatch"); n != 49 || reply.Lookup("cursor", "id").Int64() != 0 {
		t.Errorf("the last batch has %d documents", n)
	}
	c.code(d("getMore", id, "collection", "c"), codeCursorNotFound)
	id = c.ok(d("find", "c", "batchSize", int32(0))).Lookup("cursor", "id").Int64()
	c.ok(d("killCursors", "c", "cursors", bson.A{id}))
	c.code(d("getMore", id, "collection", "c"), codeCursorNotFound)
}

func TestACursorEndsWithItsCollection(t *testing.T) {
	for name, c := range map[string]struct {
		change []bson.D
		code   int32
	}{
		"dropped":               {[]bson.D{d("drop", "c")}, codeQueryPlanKilled},
		"dropped and made anew": {[]bson.D{d("drop", "c"), d("insert", "c", "documents", bson.A{one, two})}, codeQueryPlanKilled},
		"dropped with all":      {[]bson.D{d("dropDatabase", int32(1))}, codeQueryPlanKilled},
		"emptied":               {[]bson.D{d("delete", "c", "deletes", bson.A{d("q", d(), "limit", int32(0))})}, 0},
		"another dropped":       {[]bson.D{d("insert", "e", "documents", bson.A{one}), d("drop", "e")}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c, client := c, dial(t, newServer(t, mongosim.Options{}, nil))
			client.ok(d("insert", "c", "documents", bson.A{one, two}))
			more := d("getMore", client.ok(d("find", "c", "batchSize", int32(1))).Lookup("cursor", "id").Int64(), "collection", "c")
			for _, change := range c.change {
				client.ok(change)
			}
			if c.code == 0 {
				client.ok(more)
				return
			}
			reply := client.call(more)
			if reply.Lookup("code").AsInt64() != int64(c.code) || reply.Lookup("codeName").StringValue() != "QueryPlanKilled" {
				t.Errorf("got %v; want code %d", reply, c.code)
			}
			client.code(more, codeCursorNotFound)
		})
	}
}

func TestRenamingACollectionKillsItsCursors(t *testing.T) {
	server := newServer(t, mongosim.Options{}, nil)
	c := dial(t, server)
	c.ok(d("insert", "c", "documents", bson.A{one, two}))
	id := c.ok(d("find", "c", "batchSize", int32(1))).Lookup("cursor", "id").Int64()
	server.Do(func(model *mongosim.Server) {
		if err := model.Rename(mongosim.Caller{Now: time.Now()}, "d", "c", "d", "e", false); err != nil {
			t.Error(err)
		}
	})
	c.code(d("getMore", id, "collection", "c"), codeQueryPlanKilled)
}

func batchLength(t *testing.T, reply bson.Raw, name string) int {
	t.Helper()
	values, err := reply.Lookup("cursor", name).Array().Values()
	if err != nil {
		t.Fatal(err)
	}
	return len(values)
}

func TestABatchFitsIntoAReply(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	large := make([]byte, 7<<20)
	for id := range int32(5) {
		c.ok(d("insert", "c", "documents", bson.A{d("_id", id, "data", bson.Binary{Data: large})}))
	}
	reply := c.ok(d("find", "c"))
	seen := batchLength(t, reply, "firstBatch")
	for id := reply.Lookup("cursor", "id").Int64(); id != 0; id = reply.Lookup("cursor", "id").Int64() {
		reply = c.ok(d("getMore", id, "collection", "c"))
		if len(reply) > maxBatchBytes+1024 {
			t.Errorf("a batch of %d bytes", len(reply))
		}
		seen += batchLength(t, reply, "nextBatch")
	}
	if seen != 5 {
		t.Errorf("%d documents arrived", seen)
	}
}

func TestADocumentThatIsTooLargeToSendIsRefused(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	for id := range int32(3) {
		c.ok(d("insert", "c", "documents", bson.A{d("_id", id, "data", bson.Binary{Data: bytes.Repeat([]byte{byte(id)}, 6<<20)})}))
	}
	whole := d("$group", d("_id", nil, "all", d("$push", "$$ROOT")))
	reply := c.call(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{whole}))
	if reply.Lookup("code").AsInt64() != codeTooLarge || reply.Lookup("codeName").StringValue() != "BSONObjectTooLarge" {
		t.Errorf("got %v", reply)
	}
	id := c.ok(d("aggregate", "c", "cursor", d("batchSize", int32(0)), "pipeline", bson.A{whole})).Lookup("cursor", "id").Int64()
	c.code(d("getMore", id, "collection", "c"), codeTooLarge)
	c.code(d("getMore", id, "collection", "c"), codeCursorNotFound)
	c.code(d("distinct", "c", "key", "data"), 17217)
	c.ok(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$limit", int32(2)), whole}))
}

func TestSystemCollectionsRefuseWrites(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("insert", "c", "documents", bson.A{one}))
	for _, name := range []string{"system.foo", "system.profile"} {
		for _, command := range []bson.D{
			d("insert", name, "documents", bson.A{one}), d("create", name), d("findAndModify", name, "remove", true),
			d("update", name, "updates", bson.A{d("q", one, "u", d("$set", d("a", int32(1))))}),
			d("delete", name, "deletes", bson.A{d("q", one, "limit", int32(1))}),
			d("createIndexes", name, "indexes", bson.A{d("key", d("a", int32(1)), "name", "a")}),
		} {
			c.code(command, codeInvalidNamespace)
		}
		c.ok(d("find", name))
	}
	c.code(d("create", "system.views"), codeNotImplemented)
	c.ok(d("insert", "system.js", "documents", bson.A{one}))
	c.ok(d("insert", "systems", "documents", bson.A{one}))
}

func (c *client) openStream() int64 {
	c.Helper()
	reply := c.ok(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$changeStream", d())}))
	return reply.Lookup("cursor", "id").Int64()
}

func TestAChangeEventThatIsTooLargeToSendEndsTheStream(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(1), "data", bson.Binary{Data: make([]byte, 9<<20)})}))
	lookup := c.ok(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$changeStream", d("fullDocument", "updateLookup"))}))
	id := lookup.Lookup("cursor", "id").Int64()
	c.ok(d("update", "c", "updates", bson.A{d("q", d(), "u", d("$set", d("a", int32(1))))}))
	c.ok(d("update", "c", "updates", bson.A{d("q", d(), "u", d("$set", d("more", bson.Binary{Data: make([]byte, 4<<20)})))}))
	if reply := c.ok(d("getMore", id, "collection", "c")); batchLength(t, reply, "nextBatch") != 1 {
		t.Errorf("got %d events; want the first", batchLength(t, reply, "nextBatch"))
	}
	c.code(d("getMore", id, "collection", "c"), codeTooLarge)
	c.code(d("getMore", id, "collection", "c"), codeCursorNotFound)
}

func TestAGetMoreOnAChangeStreamWaitsForAChangeOrItsTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer(t, mongosim.Options{}, nil)
		c, writer := dial(t, server), dial(t, server)
		id := c.openStream()
		start := time.Now()
		reply := c.ok(d("getMore", id, "collection", "c", "maxTimeMS", int64(300)))
		if waited := time.Since(start); waited != 300*time.Millisecond || batchLength(t, reply, "nextBatch") != 0 {
			t.Errorf("answered %v after %v", reply, waited)
		}
		c.ok(d("getMore", id, "collection", "c"))
		if waited := time.Since(start); waited != 1300*time.Millisecond {
			t.Errorf("without a limit the answer came after %v", waited)
		}
		var written sync.WaitGroup
		written.Go(func() {
			time.Sleep(time.Minute)
			writer.call(d("insert", "c", "documents", bson.A{one}))
		})
		reply = c.ok(d("getMore", id, "collection", "c", "maxTimeMS", int64(3_600_000)))
		if waited := time.Since(start); waited != time.Minute+1300*time.Millisecond ||
			reply.Lookup("cursor", "nextBatch", "0", "operationType").StringValue() != "insert" {
			t.Errorf("answered %v after %v", reply, waited)
		}
		written.Wait()
	})
}

func TestKillingACursorEndsTheGetMoreThatWaitsOnIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer(t, mongosim.Options{}, nil)
		c, killer := dial(t, server), dial(t, server)
		id := c.openStream()
		var killed sync.WaitGroup
		killed.Go(func() { killer.call(d("killCursors", "c", "cursors", bson.A{id})) })
		defer killed.Wait()
		c.code(d("getMore", id, "collection", "c", "maxTimeMS", int64(3_600_000)), codeCursorNotFound)
	})
}

func TestMalformedInputClosesThatConnectionOnly(t *testing.T) {
	reported := make(chan error, 1)
	server := newServer(t, mongosim.Options{}, func(err error) { reported <- err })
	good, bad := dial(t, server), dial(t, server)
	good.ok(d("ping", int32(1)))
	bad.send(encode(2012, flags(0)))
	if _, err := bad.conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection is still open: %v", err)
	}
	if err := <-reported; !errors.Is(err, errMalformed) {
		t.Errorf("reported %v", err)
	}
	good.ok(d("ping", int32(1)))
}

func TestAOneWayMessageGetsNoReply(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.send(encode(opMsg, flags(flagMoreToCome), body(d("insert", "c", "$db", "d")), sequence("documents", one)))
	reply := c.ok(d("find", "c"))
	if n := batchLength(t, reply, "firstBatch"); n != 1 {
		t.Errorf("%d documents were written", n)
	}
}

func TestServeEndsWithItsContextOrTheServer(t *testing.T) {
	for _, name := range []string{"context", "server"} {
		t.Run(name, func(t *testing.T) {
			server := newServer(t, mongosim.Options{}, nil)
			listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ended := make(chan error)
			go func() { ended <- server.Serve(ctx, listener) }()
			conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			hello := (&client{t, conn}).ok(d("hello", int32(1)))
			if me := hello.Lookup("me").StringValue(); me != listener.Addr().String() {
				t.Errorf("the server calls itself %q", me)
			}
			if name == "context" {
				cancel()
			} else {
				server.Close()
			}
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}

// idleListener never accepts a connection.
type idleListener struct {
	address string
	closed  chan struct{}
	once    sync.Once
}

func (s *idleListener) Accept() (net.Conn, error) { <-s.closed; return nil, net.ErrClosed }
func (s *idleListener) Close() error              { s.once.Do(func() { close(s.closed) }); return nil }
func (s *idleListener) Addr() net.Addr            { return &net.UnixAddr{Name: s.address} }

func TestFirstHelloListsAllMembers(t *testing.T) {
	server := NewServer(Options{Model: mongosim.NewReplicaSet(mongosim.Options{}, 3).Primary()})
	defer server.Close()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- server.Serve(ctx, listener, &idleListener{address: "b:1", closed: make(chan struct{})},
			&idleListener{address: "c:1", closed: make(chan struct{})})
	}()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	hosts, err := (&client{t, conn}).ok(d("hello", int32(1))).Lookup("hosts").Array().Values()
	if err != nil || len(hosts) != 3 || hosts[1].StringValue() != "b:1" || hosts[2].StringValue() != "c:1" {
		t.Errorf("the first hello lists %v, %v", hosts, err)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestServeRequiresAListenerPerMember(t *testing.T) {
	server := NewServer(Options{Model: mongosim.NewReplicaSet(mongosim.Options{}, 3).Primary()})
	defer server.Close()
	if err := server.Serve(t.Context(), &idleListener{closed: make(chan struct{})}); err == nil {
		t.Error("one listener is enough for three members")
	}
}

// A client may set exhaustAllowed on any command, but only getMore and hello honour it.
func TestExhaustStreamsGetMoreButNotWrites(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	send := func(command bson.D) (replies []*message) {
		if _, err := c.conn.Write(encode(opMsg, flags(flagExhaustAllowed),
			body(append(command, bson.E{Key: "$db", Value: "d"})))); err != nil {
			t.Fatal(err)
		}
		for {
			reply, err := readMessage(c.conn)
			if err != nil {
				t.Fatal(err)
			}
			if replies = append(replies, &reply); !reply.oneWay {
				return replies
			}
		}
	}
	if replies := send(d("insert", "c", "documents", bson.A{d("a", int32(1)), d("a", int32(2)), d("a", int32(3))})); len(replies) != 1 {
		t.Errorf("an insert has %d replies", len(replies))
	}
	found := send(d("find", "c", "batchSize", int32(1)))
	cursor, _ := found[0].body[0].Value.(bson.D)
	if len(found) != 1 || len(cursor) == 0 {
		t.Fatalf("a find has %d replies, the first %v", len(found), found[0].body)
	}
	var id any
	for _, field := range cursor {
		if field.Key == "id" {
			id = field.Value
		}
	}
	// Two more documents, one in each batch, and the end of the cursor with the last or after it.
	if replies := send(d("getMore", id, "collection", "c", "batchSize", int32(1))); len(replies) < 2 || len(replies) > 3 {
		t.Errorf("a getMore has %d replies", len(replies))
	}
}

func TestAnAbandonedTransactionIsAbortedAlsoWhileOthersWrite(t *testing.T) {
	var ahead atomic.Int64
	server := NewServer(Options{
		Model: mongosim.New(mongosim.Options{}),
		Now:   func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
	})
	t.Cleanup(server.Close)
	c, others := dial(t, server), dial(t, server)
	c.ok(append(d("insert", "c", "documents", bson.A{d("_id", int32(1))}),
		d("lsid", lsid(1), "txnNumber", int64(1), "autocommit", false, "startTransaction", true)...))
	ahead.Store(int64(mongosim.TransactionLifetime - 200*time.Millisecond))
	done := make(chan struct{})
	go func() {
		defer close(done)
		// waits for the transaction's end
		c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(1))}))
	}()
	for n := int32(2); ; n++ {
		select {
		case <-done:
			return
		default:
			others.ok(d("insert", "c", "documents", bson.A{d("_id", n)}))
		}
	}
}

func TestAClosedServerAcceptsNoConnection(t *testing.T) {
	server := newServer(t, mongosim.Options{}, nil)
	c := dial(t, server)
	server.Close()
	if _, err := c.conn.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is still open")
	}
	if _, err := server.Dialer().DialContext(t.Context(), "tcp", "a:1"); !errors.Is(err, ErrClosed) {
		t.Errorf("got %v", err)
	}
}

// Source: manual, "Create Collections and Indexes in a Transaction".
func TestATransactionCreatesACollectionOnlyOnce(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("create", "c"))
	c.ok(d("create", "c"))
	c.code(d("create", "c", "lsid", lsid(1), "txnNumber", int64(1), "autocommit", false, "startTransaction", true), 48)
}
