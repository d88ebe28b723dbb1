package wire

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Source: manual, "find", tailable and awaitData, and "getMore", maxTimeMS.
func TestATailableCursorWaitsForDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer(t, mongosim.Options{}, nil)
		c, writer := dial(t, server), dial(t, server)
		find := d("find", "c", "tailable", true, "awaitData", true)
		if id := c.ok(find).Lookup("cursor", "id").Int64(); id != 0 {
			t.Error("a cursor on a missing collection stays open")
		}
		c.ok(d("create", "c", "capped", true, "size", 4096.0))
		if id := c.ok(find).Lookup("cursor", "id").Int64(); id != 0 {
			t.Error("a cursor on an empty collection stays open")
		}
		c.ok(d("insert", "c", "documents", bson.A{one}))
		reply := c.ok(find)
		id := reply.Lookup("cursor", "id").Int64()
		if batchLength(t, reply, "firstBatch") != 1 || id == 0 {
			t.Fatalf("got %v", reply)
		}
		start := time.Now()
		reply = c.ok(d("getMore", id, "collection", "c", "maxTimeMS", int64(300)))
		if batchLength(t, reply, "nextBatch") != 0 || time.Since(start) != 300*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(start), reply)
		}
		var written sync.WaitGroup
		written.Go(func() {
			time.Sleep(time.Minute)
			writer.call(d("insert", "c", "documents", bson.A{two}))
		})
		if reply := c.ok(d("getMore", id, "collection", "c", "maxTimeMS", int64(3_600_000))); batchLength(t, reply, "nextBatch") != 1 {
			t.Errorf("got %v", reply)
		}
		written.Wait()
		noAwait := c.ok(d("find", "c", "tailable", true)).Lookup("cursor", "id").Int64()
		start = time.Now()
		if reply := c.ok(d("getMore", noAwait, "collection", "c")); reply.Lookup("cursor", "id").Int64() != noAwait ||
			time.Since(start) != 0 {
			t.Errorf("without awaitData, after %v: %v", time.Since(start), reply)
		}
		c.code(d("getMore", noAwait, "collection", "c", "maxTimeMS", int64(1)), codeBadValue)
		// Celery skips the existing documents this way.
		later := c.ok(d("find", "c", "tailable", true, "skip", int32(2))).Lookup("cursor", "id").Int64()
		c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(3))}))
		if reply := c.ok(d("getMore", later, "collection", "c")); reply.Lookup("cursor", "nextBatch", "0", "_id").Int32() != 3 {
			t.Errorf("after two that are left out: %v", reply)
		}
		c.ok(d("drop", "c"))
		c.code(d("getMore", id, "collection", "c"), codeQueryPlanKilled)
		c.code(d("find", "c", "awaitData", true), codeFailedToParse)
		c.code(d("find", "c", "tailable", true, "singleBatch", true), codeFailedToParse)
		c.ok(d("insert", "plain", "documents", bson.A{one}))
		c.code(d("find", "plain", "tailable", true), codeBadValue)
	})
}

// Source: manual, "Capped Collections", "Restrictions".
func TestATransactionMayNotWriteToACappedCollection(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("create", "c", "capped", true, "size", int32(4096)))
	c.code(append(d("insert", "c", "documents", bson.A{one}),
		d("lsid", lsid(1), "txnNumber", int64(1), "autocommit", false, "startTransaction", true)...), codeNotInTransaction)
}

// Sources: manual, "collStats", "dbStats" and "$collStats".
func TestStatsCommandsReportCountsAndSizes(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("insert", "c", "documents", bson.A{d("_id", int32(1), "a", "x"), d("_id", int32(2), "a", "y")})) // 23 bytes each
	c.ok(d("createIndexes", "c", "indexes", bson.A{d("key", d("a", int32(1)), "name", "a", "background", true)}))
	c.ok(d("create", "v", "viewOn", "c", "pipeline", bson.A{}))
	stats := c.ok(d("collStats", "c", "scale", int32(2)))
	if stats.Lookup("count").Int32() != 2 || stats.Lookup("size").Int32() != 23 || stats.Lookup("avgObjSize").Int32() != 23 ||
		stats.Lookup("nindexes").Int32() != 2 || stats.Lookup("capped").Boolean() || stats.Lookup("indexSizes", "a").Int32() < 1 {
		t.Errorf("collStats: %v", stats)
	}
	all := c.ok(d("dbStats", int32(1)))
	if all.Lookup("objects").Int64() != 2 || all.Lookup("views").Int64() != 1 ||
		all.Lookup("collections").Int64() != 1 || all.Lookup("dataSize").Double() != 46 {
		t.Errorf("dbStats: %v", all)
	}
	stage := c.ok(d("aggregate", "c", "cursor", d(),
		"pipeline", bson.A{d("$collStats", d("count", d(), "storageStats", d("scale", int32(2))))}))
	if got := stage.Lookup("cursor", "firstBatch", "0"); got.Document().Lookup("count").Int32() != 2 ||
		got.Document().Lookup("storageStats", "size").Int32() != 23 {
		t.Errorf("$collStats: %v", stage)
	}
	if n := c.ok(d("count", "v")).Lookup("n").Int32(); n != 2 {
		t.Errorf("the view has %d documents", n)
	}
	if c.ok(d("collStats", "nowhere")).Lookup("count").Int32() != 0 {
		t.Error("a collection that does not exist has documents")
	}
	c.code(d("collStats", "v"), 166)
	c.code(d("collStats", "c", "scale", int32(0)), codeBadValue)
	c.code(d("aggregate", "c", "cursor", d(), "pipeline", bson.A{d("$collStats", d("latencyStats", d()))}), codeNotImplemented)
	// Source: manual, "listIndexes" of indexes that were built with background.
	if index := c.ok(d("listIndexes", "c")).Lookup("cursor", "firstBatch", "1").Document(); !index.Lookup("background").Boolean() {
		t.Errorf("the index lost its background option: %v", index)
	}
}

// Source: manual, "Explain Results", of aggregations.
func TestAnAggregationIsExplained(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	documents := bson.A{}
	for i := range int32(20) {
		documents = append(documents, d("_id", i, "n", i))
	}
	c.ok(d("insert", "c", "documents", documents))
	c.ok(d("createIndexes", "c", "indexes", bson.A{d("key", d("n", int32(1)), "name", "n")}))
	match, group := d("$match", d("n", int32(7))), d("$group", d("_id", "$n"))
	whole := c.ok(d("explain", d("aggregate", "c", "cursor", d(), "pipeline", bson.A{match})))
	if name := whole.Lookup("queryPlanner", "winningPlan", "inputStage", "indexName"); name.StringValue() != "n" ||
		whole.Lookup("executionStats", "nReturned").Int32() != 1 {
		t.Errorf("got %v", whole)
	}
	staged := c.ok(d("aggregate", "c", "explain", true, "pipeline", bson.A{match, group}))
	if staged.Lookup("stages", "0", "$cursor", "queryPlanner", "winningPlan", "inputStage", "indexName").StringValue() != "n" ||
		staged.Lookup("stages", "1", "$group", "_id").StringValue() != "$n" {
		t.Errorf("got %v", staged)
	}
}

// Source: manual, "MongoDB Server Parameters", and "setParameter".
func TestParametersCanBeSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newServer(t, mongosim.Options{}, nil)
		c := dial(t, server)
		var monitor sync.WaitGroup
		monitor.Go(func() { _ = server.expire(t.Context()) })
		defer monitor.Wait()
		defer server.Close()
		synctest.Wait()
		hour := int32(3600)
		c.ok(d("createIndexes", "c", "indexes", bson.A{d("key", d("at", int32(1)), "name", "at", "expireAfterSeconds", hour)}))
		c.ok(d("insert", "c", "documents", bson.A{d("at", bson.NewDateTimeFromTime(time.Now().Add(-2*time.Hour)))}))
		if was := c.admin(d("setParameter", int32(1), "ttlMonitorSleepSecs", int32(2))).Lookup("was").Int32(); was != 60 {
			t.Errorf("it was %d", was)
		}
		time.Sleep(3 * time.Second)
		if n := c.ok(d("count", "c")).Lookup("n").Int32(); n != 0 {
			t.Error("the document has not expired")
		}
		c.admin(d("setParameter", int32(1), "transactionLifetimeLimitSeconds", int32(5)))
		parameters := c.admin(d("getParameter", int32(1), "transactionLifetimeLimitSeconds", int32(1)))
		if now := parameters.Lookup("transactionLifetimeLimitSeconds").Int32(); now != 5 {
			t.Errorf("it is %d", now)
		}
		inTransaction := d("lsid", lsid(1), "txnNumber", int64(1), "autocommit", false)
		c.ok(append(d("insert", "c", "documents", bson.A{one}, "startTransaction", true), inTransaction...))
		time.Sleep(6 * time.Second)
		c.code(append(d("insert", "c", "documents", bson.A{two}), inTransaction...), 251)
		for code, command := range map[int32]bson.D{
			codeBadValue:       d("setParameter", int32(1), "ttlMonitorSleepSecs", int32(0)),
			codeInvalidOptions: d("setParameter", int32(1)),
			codeNotImplemented: d("setParameter", int32(1), "ttlMonitorEnabled", false),
			codeUnknownField:   d("setParameter", int32(1), "noSuchThing", 1),
		} {
			if reply := c.onAdmin(command); reply.Lookup("code").Int32() != code {
				t.Errorf("%v: %v", command, reply)
			}
		}
	})
}

// Source: manual, "replSetGetConfig".
func TestReplSetGetConfigListsMembers(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{Name: "rs7"}, nil))
	config := c.admin(d("replSetGetConfig", int32(1))).Lookup("config").Document()
	if config.Lookup("_id").StringValue() != "rs7" || config.Lookup("members", "0", "host").StringValue() != "model.test:27017" {
		t.Errorf("got %v", config)
	}
	standalone := dial(t, newServer(t, mongosim.Options{Standalone: true}, nil))
	if reply := standalone.onAdmin(d("replSetGetConfig", int32(1))); reply.Lookup("code").Int32() != 76 {
		t.Errorf("got %v", reply)
	}
}

// onAdmin is like call, on the admin database.
func (c *client) onAdmin(command bson.D) bson.Raw {
	c.Helper()
	c.send(encode(opMsg, flags(0), body(append(command, bson.E{Key: "$db", Value: "admin"}))))
	return c.receive(headerSize + 5)
}

// admin is like ok, on the admin database.
func (c *client) admin(command bson.D) bson.Raw {
	c.Helper()
	reply := c.onAdmin(command)
	if !succeeded(reply) {
		c.Fatalf("%v: %v", command, reply)
	}
	return reply
}
