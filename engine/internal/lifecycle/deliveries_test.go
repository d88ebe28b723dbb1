package lifecycle

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

var open = doc{
	"_id": "d", "consumerGroup": "group", "topic": "topic", "eventId": "e", "status": "pending",
	"createdAt": now - 9, "updatedAt": now - 9, "eventCreatedAt": now - 99, "eventSequence": stamp(5),
}

func TestNewDeliveries(t *testing.T) {
	plain := Policy{}.NewDelivery("d", Event{ID: "e", Topic: "topic", CreatedAt: now - 99, Sequence: stamp(5)})
	moved := Policy{}.NewDelivery("d", Event{ID: "e", Topic: "topic", CreatedAt: now - 99, First: stamp(5), Sequence: stamp(6), NotBefore: 1})
	legacy := Policy{}.NewDelivery("d", Event{ID: "e", Topic: "topic", CreatedAt: 5000})
	for name, create := range map[string]func([]Delivery, bson.DateTime, bson.DateTime) store.Command{
		"upsert": commands.UpsertDeliveries, "insert": commands.InsertDeliveries,
	} {
		t.Run(name, func(t *testing.T) {
			for delivery, changes := range map[*Delivery]doc{
				&plain: nil, &moved: {"eventRestamped": stamp(6), "notBefore": bson.DateTime(1)},
				&legacy: {"eventLegacy": true, "eventCreatedAt": bson.DateTime(5000)},
			} {
				db := newDatabase(t)
				db.run(create([]Delivery{*delivery}, now-9, now+1))
				db.holds(commands.Deliveries, open.with(changes).with(doc{"updatedAt": now}))
			}
			// The first misses the deadline. The second exists, and only gets what it lacks.
			done := open.with(doc{"status": "success", "createdAt": now - 50, "updatedAt": now - 40})
			db := newDatabase(t).insert(commands.Deliveries, done)
			if _, err := db.try(create([]Delivery{{ID: "late", EventID: "late"}}, now, now)); !MissedDeadline(err) {
				t.Errorf("at the deadline: %v", err)
			}
			db.run(create([]Delivery{moved}, now, now+1))
			db.holds(commands.Deliveries, done.with(doc{"eventRestamped": stamp(6), "notBefore": bson.DateTime(1)}))
		})
	}
	db := newDatabase(t)
	db.run(commands.Inherit([]Delivery{plain}, now+1))
	db.holds(commands.Deliveries, open.with(doc{"createdAt": now, "updatedAt": now, "inheritedAt": now}))
}

func TestDeliveriesAreCreatedPastADuplicate(t *testing.T) {
	first, second := Delivery{ID: "taken", EventID: "x"}, Policy{}.NewDelivery("d", Event{ID: "e", Topic: "topic", CreatedAt: now - 99, Sequence: stamp(5)})
	for _, c := range []store.Command{
		commands.UpsertDeliveries([]Delivery{first, second}, now-9, now+1), commands.InsertDeliveries([]Delivery{first, second}, now-9, now+1),
	} {
		db, other := newDatabase(t), doc{"_id": "other", "eventId": "x"}
		db.run(store.Command{Kind: store.CreateIndexes, Collection: c.Collection, Indexes: []store.Index{{Name: "i", Keys: byEventID, Unique: true}}})
		if _, err := db.insert(c.Collection, other).try(c); !store.IsDuplicateKey(err) {
			t.Error(err)
		}
		db.holds(c.Collection, open.with(doc{"updatedAt": now}), other)
	}
}

func TestMissedDeadlineLooksAtEveryStatement(t *testing.T) {
	late, other := &store.Error{Code: store.CodeConversionFailure}, &store.Error{Code: 1}
	for err, want := range map[error]bool{nil: false, late: true, other: false, &store.Error{Code: 1, Others: []*store.Error{late}}: true} {
		if MissedDeadline(err) != want {
			t.Errorf("%#v: want %v", err, want)
		}
	}
}

func TestOnlyACopyThatIsUnchangedSinceItWasReadIsDiscarded(t *testing.T) {
	stale := open.with(doc{"inheritedAt": now - 1})
	discard := commands.DiscardCopies([]Delivery{{ID: "d", InheritedAt: now - 1}})
	db := newDatabase(t).insert(commands.Deliveries, stale)
	db.run(discard)
	db.holds(commands.Deliveries)

	for _, change := range []doc{{"_id": "other"}, {"status": "success"}, {"inheritedAt": now}} {
		db := newDatabase(t).insert(commands.Deliveries, stale.with(change))
		db.run(discard)
		db.holds(commands.Deliveries, stale.with(change))
	}
}

func TestEndsOfDeliveries(t *testing.T) {
	last := Attempt{DeliveryID: "d", Number: 2, EndedAt: now - 1, Error: bson.D{is("code", "code")}}
	alike := last
	alike.DeliveryID = "d2"
	succeeded := doc{"status": "success", "finalAttempt": int64(2), "endedAt": now - 1, "updatedAt": now - 1}
	closed := []doc{{"_id": "other"}, {"status": "error"}}
	reopened := append(closed, doc{"retriedAfter": int64(2)})
	checkUpdates(t, []update{
		{name: "succeed", command: commands.SucceedDelivery(last), target: open.with(doc{"retriedAfter": int64(1)}),
			changes: succeeded, misses: reopened},
		{name: "fail", command: commands.FailDelivery(last), target: open,
			changes: succeeded.with(doc{"status": "error", "error": last.Error, "expiresAt": Never}), misses: reopened},
		{name: "succeed in a batch", command: commands.SucceedDeliveries([]Attempt{last, alike}), target: open,
			changes: succeeded, also: []doc{{"_id": "d2"}}, misses: closed},
	})
	checkDeletion(t, commands.DeleteDeliveries([]Delivery{{ID: "d"}, {ID: "d2"}}), open.with(succeeded), []doc{{}, {"_id": "d2"}},
		[]doc{{"_id": "other"}, {"retriedAfter": int64(1)}})
}

func TestQueriesOfDeliveries(t *testing.T) {
	notPending := append([]doc{{"status": "success"}}, elsewhere...)
	done := doc{"_id": "d", "consumerGroup": "group", "topic": "topic", "status": "success", "updatedAt": now - 60_000}
	staying := append([]doc{{"expiresAt": now}, {"expiresAt": Never}, {"status": "pending"}, {"_id": "c"}, {"updatedAt": now - 59_999}}, elsewhere...)
	otherID := []doc{{"_id": "other"}}
	checkQueries(t, []query{
		{name: "heads", command: commands.Heads("", "topic", []string{"busy"}), base: open,
			hits:   []doc{{"eventSequence": stamp(4), "eventId": "z"}, {"_id": "c"}, {"_id": "b", "eventId": "f"}},
			misses: append([]doc{{"_id": "busy"}}, notPending...)},
		{name: "without order key", command: commands.DeliveriesWithoutOrderKey("topic", 1), base: open.with(doc{"eventSequence": nil}),
			hits: []doc{{}}, beyond: []doc{{"_id": "c", "eventId": "f"}}, misses: append([]doc{{"eventSequence": stamp(1)}}, notPending...)},
		{name: "page", command: commands.PendingDeliveries(PendingPage{Topics: topics, After: "d", Limit: 1}), base: open,
			hits: []doc{{}}, beyond: []doc{{"_id": "c", "eventId": "f"}}, misses: append([]doc{{"eventId": "d"}}, notPending...)},
		{name: "among", command: commands.PendingAmong([]string{"d"}), base: open, hits: []doc{{}}, misses: append(otherID, notPending[0])},
		{name: "of events", command: commands.DeliveriesOfEvents([]string{"e"}), base: open, hits: []doc{{}},
			misses: []doc{{"eventId": "other"}, elsewhere[0]}, fields: []string{"eventId"}},
		{name: "of attempts", command: commands.DeliveriesOf("", twoIDs, bson.Timestamp{}), base: open, hits: []doc{{}}, misses: otherID},
		{name: "of Pulse 4.5", command: commands.NewerPulseDeliveries("topic"), base: open.with(doc{"status": "v2-pending"}),
			hits: []doc{{}, {"_id": "e", "status": "v2-processing"}}, misses: append([]doc{{"status": "pending"}}, elsewhere...)},
		{name: "past retention", command: commands.PastRetention(Subscription{Topic: "topic"}, now-60_000, []string{"c"}, 2), base: done,
			hits: []doc{{"_id": "e", "status": "error", "updatedAt": nil}, {}}, misses: staying,
			fields: []string{"_id", "topic", "status", "updatedAt"}},
	})
}

// The model reads these pages from the index of IDs. A server may choose another.
func TestPagesByIDAreSorted(t *testing.T) {
	if c := commands.OverdueAttempts(topics, now, "", 1); len(c.Sort) != 1 || c.Sort[0] != is("_id", int32(1)) {
		t.Errorf("%s sorts by %v", c.Point, c.Sort)
	}
}

func TestDatesOfADelivery(t *testing.T) {
	for _, c := range []struct{ got, want bson.DateTime }{
		{Delivery{OrderKey: stamp(5), EventCreatedAt: 1}.FirstDue(), 5000},
		{Delivery{EventCreatedAt: 7}.FirstDue(), 7},
		{Delivery{EventCreatedAt: 7, NotBefore: 8}.FirstDue(), 8},
		{Delivery{UpdatedAt: 3}.Ended(), 3},
		{Delivery{UpdatedAt: 3, EndedAt: 2}.Ended(), 2},
	} {
		if c.got != c.want {
			t.Errorf("got %d, want %d", c.got, c.want)
		}
	}
}

func TestAwaitsRetry(t *testing.T) {
	for _, c := range []struct {
		after    int64
		attempts []int64
		want     bool
	}{{0, nil, false}, {1, nil, true}, {1, []int64{1}, true}, {1, []int64{2}, false}, {1, []int64{1, 2}, false}, {2, []int64{1, 2}, true}} {
		attempts := Map(c.attempts, func(n int64) Attempt { return Attempt{Number: n} })
		if got := (Delivery{RetriedAfter: c.after}).AwaitsRetry(attempts); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
