package lifecycle

import (
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
)

var (
	stamped  = doc{"_id": "e", "topic": "topic", "data": "data", "createdAt": now - 9, "sequence": stamp(5)}
	marked   = stamped.with(doc{"unsettled": true})
	legacy   = stamped.with(doc{"sequence": nil})
	metadata = []string{"_id", "topic", "createdAt", "sequence", "firstSequence", "unsettled"}
)

func plainEvent(id string) NewEvent {
	kind, data, _ := bson.MarshalValue("data")
	return NewEvent{ID: id, Topic: "topic", Data: bson.RawValue{Type: kind, Value: data}, CreatedAt: now - 9}
}

func TestPublishing(t *testing.T) {
	stored, full := stamped.with(doc{"sequence": serverStamp}), plainEvent("f")
	full.Encoding, full.Headers, full.KeptUntil, full.Delay = "client", map[string]string{"b": "2", "a": "1"}, 1, time.Millisecond
	db := newDatabase(t)
	for _, c := range []store.Command{commands.Publish(plainEvent("e")), commands.AwaitPublished("e")} {
		if reply := db.run(c); !(doc{"_id": "e", "sequence": serverStamp}).equals(reply.Document) {
			t.Errorf("%s returns %v, want only the stamp", c.Point, reply.Document)
		}
	}
	if _, err := db.try(commands.PublishAll([]NewEvent{plainEvent("e"), full})); !store.IsDuplicateKey(err) {
		t.Errorf("a resent event: %v", err)
	}
	db.run(commands.PublishInTransaction(plainEvent("g")))
	if reply := db.run(commands.AwaitAllPublished([]string{"e", "g", "missing"})); reply.Matched != 2 {
		t.Errorf("%d of 2 stored events are confirmed", reply.Matched)
	}
	db.holds(commands.Events, stored, stored.with(doc{
		"_id": "f", "encoding": "client", "headers": bson.D{is("a", "1"), is("b", "2")},
		"keptUntil": bson.DateTime(1), "delayMs": int64(1), "delayedAt": now,
	}), stored.with(doc{"_id": "g", "unsettled": true}))
}

func TestUpdatesOfEvents(t *testing.T) {
	event := Event{ID: "e", Sequence: stamp(5)}
	both := []*Event{&event, {ID: "f", Sequence: stamp(1), Restamped: stamp(5)}}
	restamped := doc{"sequence": serverStamp, "firstSequence": stamp(5)}
	changed := []doc{{"_id": "other"}, {"sequence": stamp(6)}}
	unmarked := append(changed, doc{"unsettled": nil})
	keep := func(until bson.DateTime) store.Command { return commands.KeepEvents("", []string{"e"}, until) }
	checkUpdates(t, []update{
		{name: "protect", command: keep(0), target: stamped.with(doc{"expiresAt": now + 9}),
			changes: doc{"expiresAt": nil, "keptUntil": now + 9}, misses: []doc{{"_id": "other"}, {"expiresAt": nil}}},
		{name: "protect after a rollback", command: keep(0), target: stamped.with(doc{"expiresAt": now, "keptUntil": now}),
			changes: doc{"expiresAt": nil}},
		{name: "postpone", command: keep(now + 1000), target: stamped.with(doc{"keptUntil": now}),
			changes: doc{"keptUntil": now + 1000}, misses: []doc{{"_id": "other"}, {"keptUntil": now + 1001}, {"keptUntil": nil}}},
		{name: "restamp", command: commands.Restamp("e", stamp(5)), target: stamped, changes: restamped, misses: changed},
		{name: "restamp all", command: commands.RestampAll([]Event{event}), target: stamped, changes: restamped, misses: changed},
		{name: "restamp again", command: commands.Restamp("e", stamp(5)), target: stamped.with(doc{"firstSequence": stamp(4)}),
			changes: doc{"sequence": serverStamp}},
		{name: "mark", command: commands.Mark(event), target: stamped, changes: doc{"unsettled": true}, misses: changed},
		{name: "restamp marked", command: commands.RestampMarked(both), target: marked, changes: restamped,
			also: []doc{{"_id": "f"}}, misses: unmarked},
		{name: "unmark timely", command: commands.UnmarkTimely([]string{"e", "f"}, stamp(5)), target: marked, changes: doc{"unsettled": nil},
			also: []doc{{"_id": "f"}}, misses: []doc{{"_id": "x"}, {"sequence": stamp(6)}, {"firstSequence": stamp(4)}, {"unsettled": nil}}},
		{name: "unmark", command: commands.Unmark(both), target: marked, changes: doc{"unsettled": nil},
			also: []doc{{"_id": "f"}}, misses: unmarked},
	})
	reply := newDatabase(t).insert(commands.Events, stamped).run(commands.Restamp("e", stamp(5)))
	if !(doc{"_id": "e", "sequence": serverStamp}).equals(reply.Document) {
		t.Errorf("a restamp returns %v, want only the stamp", reply.Document)
	}
}

func TestQueriesOfEvents(t *testing.T) {
	otherID, otherTopic := []doc{{"_id": "other"}}, doc{"topic": "other"}
	ids, positions, legacyPositions := []string{"e", "f"}, []string{"_id", "sequence"}, []string{"_id", "createdAt"}
	at := func(id string, seconds uint32) doc { return doc{"_id": id, "sequence": stamp(seconds)} }
	from, legacyFrom := Position{Sequence: stamp(5), EventID: "d"}, Position{CreatedAt: now - 9, EventID: "d"}
	passed := []doc{at("d", 5), at("z", 4), otherTopic}
	moved := func(first, last uint32) doc { return doc{"firstSequence": stamp(first), "sequence": stamp(last)} }
	scan := Scan{Topics: []TopicScan{{Topic: "topic", From: from}}, Limit: 3}
	found := []doc{at("y", 1).with(doc{"unsettled": true}), {}, at("a", 6)}
	probes := Scan{WithData: true, Limit: 9, Topics: []TopicScan{
		{"second", Position{Sequence: stamp(7)}, true}, {"topic", from, true}, {"third", Position{Sequence: stamp(8)}, true},
	}}
	checkQueries(t, []query{
		{name: "data", command: commands.PublishedData(ids, bson.Timestamp{}), base: stamped, hits: []doc{{}}, misses: otherID,
			fields: []string{"_id", "data"}},
		{name: "stamps", command: commands.StampsInOrder(ids, bson.Timestamp{}), base: stamped, hits: []doc{at("f", 4), {}}, fields: positions},
		{name: "by ID", command: commands.EventsByID(false, ids), base: stamped, hits: []doc{at("f", 4), {}}, misses: otherID, fields: metadata},
		{name: "scan", command: commands.ScanEvents(scan), base: stamped, hits: found, beyond: []doc{at("b", 6)},
			misses: append(passed, otherTopic.with(doc{"unsettled": true})), fields: metadata},
		{name: "scan each", command: commands.ScanEachTopic(false, scan.Topics, 3), base: stamped, hits: found, beyond: []doc{at("b", 6)},
			misses: passed, fields: metadata},
		{name: "probe", command: commands.ScanEvents(probes), base: stamped,
			hits:   []doc{found[0], at("d", 5), at("s", 6).with(doc{"topic": "second"})},
			misses: []doc{at("z", 4), otherTopic, otherTopic.with(doc{"unsettled": true})}},
		{name: "scan legacy", command: commands.ScanEvents(Scan{Legacy: true, Topics: []TopicScan{{"topic", legacyFrom, false}}, Limit: 9}),
			base: legacy, hits: []doc{{}, {"_id": "a", "createdAt": now}}, fields: metadata,
			misses: []doc{{"_id": "d"}, {"createdAt": now - 10, "unsettled": true}, at("e", 5), otherTopic}},
		{name: "scan all legacy", command: commands.ScanEvents(Scan{Legacy: true, Topics: []TopicScan{{Topic: "topic"}}, Limit: 9}),
			base: legacy, hits: []doc{{"createdAt": bson.DateTime(-1)}}, misses: []doc{{"createdAt": nil}}, fields: metadata},
		{name: "positions", command: commands.EventPositions(false, "topic", from, Position{Sequence: stamp(6)}, 2), base: stamped,
			hits: found[1:], beyond: []doc{at("b", 6)}, misses: append(passed, at("a", 7)), fields: positions},
		{name: "after", command: commands.EventsAfter(true, "topic", legacyFrom, 2), base: legacy, hits: []doc{{}}, fields: legacyPositions},
		{name: "marked", command: commands.MarkedEvents(false, "topic", stamp(5), 1), base: marked, hits: []doc{{}}, beyond: []doc{{"_id": "f"}},
			misses: []doc{otherTopic, {"unsettled": nil}, at("e", 6)}, fields: metadata},
		{name: "restamped", command: commands.RestampedEvents(false, "topic", stamp(10), stamp(5), discovery.Moved{Key: stamp(3), At: stamp(20)}),
			base: stamped.with(moved(5, 11)), hits: []doc{{}, moved(3, 21).with(doc{"_id": "a"})}, fields: metadata,
			misses: []doc{otherTopic, moved(6, 21), moved(5, 10), moved(3, 20), moved(3, 21).with(otherTopic)}},
		{name: "newest", command: commands.NewestEventsFrom(false, "topic", from, Position{}, 2), base: stamped,
			hits: []doc{at("a", 6), at("f", 5)}, beyond: []doc{{}}, misses: passed[1:], fields: positions},
		{name: "newest before", command: commands.NewestEventBefore(true, "topic", Position{CreatedAt: now}), base: legacy,
			hits: []doc{{}}, beyond: []doc{{"_id": "d"}}, misses: []doc{{"createdAt": now}, at("e", 5)}, fields: legacyPositions},
		{name: "to confirm", command: commands.EventsToConfirm("topic", new(stamp(5)), 9), base: marked,
			hits: []doc{{}, moved(5, 6).with(doc{"_id": "f"})}, misses: []doc{otherTopic, {"unsettled": nil}, moved(6, 7)}, fields: metadata},
	})
	db := newDatabase(t).insert(commands.Events, marked, marked.with(at("f", 9)))
	if got := db.run(commands.EventsToConfirm("topic", nil, 1)).Documents; len(got) != 1 {
		t.Errorf("a page of one has %v", got)
	}
}

func TestPollJoinsThreeQueries(t *testing.T) {
	db := newDatabase(t).insert(commands.Events, stamped)
	db.insert(commands.Deliveries, open.with(doc{"_id": "c", "eventId": "f"}), open, open.with(doc{"_id": "b", "eventId": "b", "status": "error"}))
	paused := doc{"_id": "s", "consumerGroup": "group", "topic": "topic", "offsetReset": "latest", "paused": true}
	db.insert(commands.Subscriptions, paused, paused.with(doc{"_id": "t", "paused": false}), paused.with(doc{"_id": "u"}, elsewhere[0]))
	scan := Scan{Topics: []TopicScan{{Topic: "topic"}}, WithData: true, Limit: 1}
	pending, events, notable := scan.DecodePoll(db.run(commands.Poll(PendingPage{Topics: topics, Limit: 1}, scan)).Documents)
	if !slices.Equal(DeliveryIDs(pending), []string{"d"}) || len(events) != 1 || !events[0].Whole || events[0].Data != "data" ||
		len(notable) != 1 || notable[0].ID != "s" || !notable[0].Paused {
		t.Errorf("got %+v, %+v and %v", pending, events, notable)
	}
}

func TestPollOfAPausedTopicAlone(t *testing.T) {
	if _, _, paused := (Scan{}).DecodePoll([]bson.D{{is("topic", "topic"), is("offsetReset", "latest"), is("paused", true)}}); len(paused) != 1 {
		t.Errorf("paused: %v", paused)
	}
}

func TestTheChangeStreamOmitsTheData(t *testing.T) {
	watch := commands.WatchEvents(time.Second, nil)
	change := doc{"_id": "token", "operationType": "insert", "documentKey": "key", "clusterTime": stamp(5), "fullDocument": stamped.ordered()}
	db := newDatabase(t).insert("changes", change, change.with(doc{"_id": "other", "operationType": "update"}))
	got := db.run(store.Command{Kind: store.Aggregate, Collection: "changes", Pipeline: watch.Pipeline}).Documents
	if want := change.with(doc{"fullDocument": stamped.with(doc{"data": nil}).ordered()}); len(got) != 1 || !want.equals(got[0]) {
		t.Errorf("got %v, want %v", got, want)
	}
	if watch.MaxAwait != time.Second {
		t.Errorf("a getMore waits for %v", watch.MaxAwait)
	}
}

// Without this time, a router could answer from a deposed primary.
func TestReadsAfterAWriteCarryItsTime(t *testing.T) {
	for _, c := range []store.Command{
		commands.Stamps(nil, stamp(5)), commands.ReadClaimed(twoIDs, "", stamp(5)), commands.Outcomes(nil, stamp(5)),
	} {
		if c.After != stamp(5) {
			t.Errorf("%s reads after %v", c.Point, c.After)
		}
	}
}
