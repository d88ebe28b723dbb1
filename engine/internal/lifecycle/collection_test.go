package lifecycle

import (
	"slices"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestOnlyAnEventThatIsUnchangedSinceItWasReadIsDeleted(t *testing.T) {
	restamped, other := stamped.with(doc{"_id": "f", "sequence": stamp(6)}), stamped.with(doc{"_id": "other"})
	db := newDatabase(t).insert(commands.Events, stamped, restamped, other, legacy.with(doc{"_id": "g"}))
	db.run(commands.DeleteEvents([]Event{{ID: "e", Sequence: stamp(5)}, {ID: "f", Sequence: stamp(4)}, {ID: "g"}}))
	db.holds(commands.Events, restamped, other)
}

func TestWhichGroupsHoldAnEvent(t *testing.T) {
	event := Event{ID: "e", Topic: "topic", Sequence: stamp(5)}
	passed := Subscription{Group: "group", Topic: "topic", Policy: Policy{Retention: 1}, Cursor: event.Position()}
	behind := Subscription{Group: "group", Topic: "topic", Policy: Policy{Retention: 1}}
	pulse := Subscription{Group: "group", Topic: "topic", Cursor: Position{Sequence: stamp(9)}}
	edited := func(s Subscription, edit func(*Subscription)) Subscription {
		edit(&s)
		return s
	}
	failure := func(fields ...bson.E) doc { return open.with(doc{"status": "error", "error": bson.D(fields)}) }
	for name, c := range map[string]struct {
		group    Subscription
		delivery doc
		marked   bool
		holds    bool
	}{
		"undiscovered":          {group: behind, holds: true},
		"expired or omitted":    {group: passed},
		"on the skip list":      {group: edited(behind, func(s *Subscription) { s.Skipped = []Position{event.Position()} })},
		"being removed":         {group: edited(behind, func(s *Subscription) { s.Removing = true })},
		"of another topic":      {group: edited(behind, func(s *Subscription) { s.Topic = "other" })},
		"marked":                {group: passed, marked: true, holds: true},
		"marked, in Pulse":      {group: pulse, marked: true},
		"pending":               {group: passed, delivery: open, holds: true},
		"copied by a takeover":  {delivery: open, holds: true},
		"handled":               {group: behind, delivery: open.with(doc{"status": "success"})},
		"failed":                {group: passed, delivery: failure(is("code", "x")), holds: true},
		"skipped":               {group: passed, delivery: failure(is("code", CodeSkipped))},
		"dismissed":             {group: passed, delivery: failure(is("code", "x"), is("dismissedAt", now))},
		"pending in Pulse 4.5":  {group: pulse, delivery: open.with(doc{"status": "v2-pending"}), holds: true},
		"handled in Pulse 4.5":  {group: pulse, delivery: open.with(doc{"status": "v2-success"})},
		"in a batch of Pulse's": {group: pulse, delivery: open.with(doc{"status": "v2-processing", "eventId": "z", "eventIds": bson.A{"e", "z"}}), holds: true},
	} {
		db := newDatabase(t)
		if c.delivery != nil {
			db.insert(commands.Deliveries, c.delivery)
		}
		events, groups := []Event{event}, []Subscription{c.group}
		events[0].Marked = c.marked
		holders := Holders(events, groups, db.run(commands.DeliveriesToAllGroups(events, groups, bson.Timestamp{})).Documents)
		if holds := slices.Equal(holders["e"], []string{"group"}); holds != c.holds {
			t.Errorf("%s: the holders are %v", name, holders)
		}
	}
}
