package lifecycle

import (
	"maps"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Discovery knows an event's delay, but not what has moved its due date in a replaced group: a
// backoff, a snooze or an operator. A takeover cannot copy the delivery of an event after its
// cursors, since in an ordered topic that would overtake the events that discovery has yet to find.
// So the new subscription lists those dates, until its cursors have passed the events.

const dueDatesField = "dueDates"

// maxListedFailures keeps the subscription small. A longer list has only the dates.
const maxListedFailures = 1000

// DueDate is when the first attempt of an undiscovered event is due.
type DueDate struct {
	Event     Position
	At        bson.DateTime
	Inherited bson.D
}

// DueDates are indexed by event ID.
type DueDates map[string]DueDate

// Has reports whether the event has a date.
func (d DueDates) Has(event Event) bool {
	_, listed := d[event.ID]
	return listed
}

// Apply returns the event with its date in place of its delay, if it has one.
func (d DueDates) Apply(event Event) Event {
	if date, listed := d[event.ID]; listed {
		event.NotBefore, event.Inherited = date.At, date.Inherited
	}
	return event
}

// Events returns the positions of the events, sorted by ID.
func (d DueDates) Events() []Position {
	return Map(slices.Sorted(maps.Keys(d)), func(id string) Position { return d[id].Event })
}

func (d DueDates) field() bson.D {
	if len(d) == 0 {
		return nil
	}
	return bson.D{is(dueDatesField, bson.A(Map(d.Events(), func(event Position) any {
		entry := append(positionFields(event), is("notBefore", d[event.EventID].At))
		if failure := d[event.EventID].Inherited; failure != nil && len(d) <= maxListedFailures {
			entry = append(entry, is(Inherited, failure))
		}
		return entry
	})))}
}

func decodeDueDates(value any) DueDates {
	entries, _ := value.(bson.A)
	dates := make(DueDates, len(entries))
	for _, entry := range entries {
		stored, _ := entry.(bson.D)
		event := DecodeEvent(stored).Position()
		at, _ := document.Get(stored, "notBefore").(bson.DateTime)
		failure, _ := document.Get(stored, Inherited).(bson.D)
		dates[event.EventID] = DueDate{event, at, failure}
	}
	return dates
}
