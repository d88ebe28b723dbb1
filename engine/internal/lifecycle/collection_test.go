package lifecycle

import (
	"slices"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestOnlyAnEventThatIsUnchangedSinceItWasReadIsDeleted(t *testing.T) {
	read := []Event{{ID: "e", Sequence: stamp(5)}, {ID: "f", Sequence: stamp(4)}, {ID: "g"}}
	checkDeletion(t, commands.DeleteEvents(read, now), stamped.with(doc{"keptUntil": now}),
		[]doc{{}, {"_id": "g", "sequence": nil}},
		[]doc{{"_id": "other"}, {"sequence": stamp(6)}, {"keptUntil": now + 1}, {"keptUntil": nil}, {"unsettled": true}})
}

func TestHistoryGoesOnlyIfNothingCanCreateItAgain(t *testing.T) {
	const hour = 3600
	s := Subscription{Policy: Policy{Retention: 1000 * hour}, Cursor: Position{Sequence: stamp(9 * hour)}}
	replaced := s
	replaced.Successor = Successor{Group: "new"}
	for name, c := range map[string]struct {
		group Subscription
		first uint32
		event *Event
		want  bool
	}{
		"passed":                      {s, hour, &Event{Sequence: stamp(hour)}, true},
		"its event is deleted":        {replaced, hour, nil, true},
		"restamped":                   {s, hour, &Event{Sequence: stamp(9*hour + 2)}, false},
		"marked":                      {s, hour, &Event{Sequence: stamp(hour), Marked: true}, false},
		"after a successor's cursor":  {replaced, hour, &Event{Sequence: stamp(hour)}, false},
		"within the fast path's time": {s, 10 * hour, nil, false},
	} {
		if got := c.group.MayForget(Delivery{OrderKey: stamp(c.first)}, c.event, 10*hour*1000); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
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
		"with ExpireUnfinished": {group: edited(behind, func(s *Subscription) { s.Replica.ExpireUnfinished = true })},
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
		found := db.run(commands.DeliveriesToAllGroups(events, groups)).Documents
		holders := ReviewEvents(events, groups, stamp(9), found, now).Holders
		if holds := slices.Contains(holders, "group"); holds != c.holds {
			t.Errorf("%s: the holders are %v", name, holders)
		}
	}
}
