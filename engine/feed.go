package engine

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

type (
	cursor        = discovery.Position
	eventDocument = discovery.Event
)

// feed adds the queries to discovery's state of a topic's stamped or legacy events.
type feed struct{ discovery.Feed }

func newFeed(legacy bool) feed { return feed{discovery.Feed{Legacy: legacy}} }

// feedOf returns the feed in which the event at that position is.
func (t *topicState) feedOf(event cursor) *feed {
	if event.Sequence.IsZero() {
		return &t.legacy
	}
	return &t.feed
}

// batch are the stages that find the first events of the feed that match one of the alternatives.
func (f *feed) batch(alternatives bson.A, fields bson.D, limit int) bson.A {
	return bson.A{
		bson.D{is("$match", bson.D{is("$or", alternatives)})},
		bson.D{is("$sort", f.order())},
		bson.D{is("$limit", int64(limit))},
		bson.D{is("$project", fields)},
	}
}

// since matches the events of the topic's feed from there on, and those that may be earlier, as
// alternatives.
func (t *topicState) since(feed *feed, from cursor) bson.A {
	behind := feed.beyond(t.name, from)
	if !feed.Legacy {
		behind = append(behind, bson.D{is("topic", t.name), is("unsettled", true)})
	}
	return behind
}

// scan is the step that looks for new events of the feed.
func (f *feed) scan() store.Point {
	if f.Legacy {
		return protocol.DiscoveryLegacy
	}
	return protocol.DiscoveryScan
}

// field is what orders the events of the feed.
func (f *feed) field() string {
	if f.Legacy {
		return "createdAt"
	}
	return "sequence"
}

// only matches the events that are in the feed among those with values of its field. None without a
// sequence has one.
func (f *feed) only() bson.D {
	if f.Legacy {
		return bson.D{is("sequence", absent)}
	}
	return nil
}

// value is the field's value at the cursor.
func (f *feed) value(at cursor) any {
	if f.Legacy {
		return at.CreatedAt
	}
	return at.Sequence
}

// beyond lists the alternatives by which events of the topic, of which more is demanded, are behind
// the cursor. Each is whole, so that the database finds it in an index.
func (f *feed) beyond(topic string, from cursor, demands ...bson.E) bson.A {
	alternative := func(place ...bson.E) bson.D {
		return slices.Concat(bson.D{is("topic", topic)}, f.only(), demands, place)
	}
	if from == (cursor{}) && f.Legacy {
		return bson.A{alternative(is("createdAt", present))} // from whatever year
	}
	return bson.A{
		alternative(is(f.field(), bson.D{is("$gt", f.value(from))})),
		alternative(is(f.field(), f.value(from)), is("_id", bson.D{is("$gt", from.EventID)})),
	}
}

func (f *feed) order() bson.D {
	if f.Legacy {
		return inCreation
	}
	return inSequence
}

var (
	inSequence = bson.D{is("sequence", int32(1)), is("_id", int32(1))}
	inCreation = bson.D{is("createdAt", int32(1)), is("_id", int32(1))}
)

// ofEvents is what discovery needs to know of events.
var ofEvents = bson.D{
	is("topic", int32(1)), is("sequence", int32(1)), is("firstSequence", int32(1)), is("createdAt", int32(1)), is("unsettled", int32(1)),
}

// ofWholeEvents is what handlers get, as well.
var ofWholeEvents = slices.Concat(ofEvents, bson.D{is("data", int32(1)), is("encoding", int32(1)), is("headers", int32(1))})

func fieldsOf(whole bool) bson.D {
	if whole {
		return ofWholeEvents
	}
	return ofEvents
}
