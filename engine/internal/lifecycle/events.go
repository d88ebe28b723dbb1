package lifecycle

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// NewEvent is an event to be stored.
type NewEvent struct {
	ID, Topic string
	Data      bson.RawValue
	Encoding  string
	Registry  *bool // stored unless nil
	Uncoded   []string
	Protobuf  []string
	Omitted   []string
	Headers   map[string]string
	CreatedAt bson.DateTime
	// KeptUntil is the end of its publisher's retention, or zero for never. With MayExpire it goes
	// then even if its topic has no group.
	KeptUntil   bson.DateTime
	MayExpire   bool
	OrderingKey string
	Delay       time.Duration
	// Marked is set if the publisher cannot check when the event becomes visible. Discovery then
	// checks instead.
	Marked bool
}

var (
	// stampNow has the server write its cluster time into the event. That orders a topic's events
	// whatever the publishers' clocks say.
	stampNow   = is("$currentDate", bson.D{stampField})
	stampField = is("sequence", bson.D{is("$type", "timestamp")})
	isMarked   = is("unsettled", true)
	onlyStamp  = Ascending("sequence")
)

// upsert stores the event. It is not an insert, because only an update can use $currentDate. If
// resent, it fails with a duplicate key.
func (e NewEvent) upsert() store.Statement {
	fields := bson.D{is("topic", e.Topic), is("data", e.Data), is("createdAt", e.CreatedAt)}
	if e.Encoding != "" {
		fields = append(fields, is("encoding", e.Encoding))
	}
	if e.Registry != nil {
		fields = append(fields, is("registry", *e.Registry))
	}
	if len(e.Uncoded) > 0 {
		fields = append(fields, is("uncoded", array(e.Uncoded)))
	}
	if len(e.Protobuf) > 0 {
		fields = append(fields, is("protobuf", array(e.Protobuf)))
	}
	if len(e.Omitted) > 0 {
		fields = append(fields, is("omitted", array(e.Omitted)))
	}
	if len(e.Headers) > 0 {
		header := func(name string) bson.E { return is(name, e.Headers[name]) }
		fields = append(fields, is("headers", bson.D(Map(slices.Sorted(maps.Keys(e.Headers)), header))))
	}
	if e.KeptUntil != 0 {
		fields = append(fields, is(keptUntilField, e.KeptUntil))
	}
	if e.MayExpire {
		fields = append(fields, is("expireUnfinished", true))
	}
	if e.OrderingKey != "" {
		fields = append(fields, is(OrderingKey, e.OrderingKey))
	}
	if e.Marked {
		fields = append(fields, isMarked)
	}
	stamp := stampNow
	if e.Delay > 0 { // it counts from the database's clock, like every due date
		fields = append(fields, is("delayMs", e.Delay.Milliseconds()))
		stamp.Value = bson.D{stampField, is("delayedAt", true)}
	}
	return store.Statement{
		Filter: bson.D{is("_id", e.ID), is("sequence", absent)},
		Update: bson.D{is("$setOnInsert", fields), stamp}, Upsert: true,
	}
}

// Publish stores an event, and returns its stamp.
func (c *Commands) Publish(event NewEvent) store.Command {
	upsert := event.upsert()
	return store.Command{
		Point: protocol.Publish, Kind: store.FindAndModify, Collection: c.Events,
		Filter: upsert.Filter, Update: upsert.Update, Projection: onlyStamp, Upsert: true,
	}
}

// PublishInTransaction stores a marked event.
func (c *Commands) PublishInTransaction(event NewEvent) store.Command {
	event.Marked = true
	upsert := event.upsert()
	return store.Command{
		Point: protocol.Publish, Kind: store.Update, Collection: c.Events,
		Filter: upsert.Filter, Update: upsert.Update, Upsert: true,
	}
}

// PublishAll stores events, and continues after a duplicate.
func (c *Commands) PublishAll(events []NewEvent) store.Command {
	return store.Command{
		Point: protocol.Publish, Kind: store.Update, Collection: c.Events,
		Statements: Map(events, NewEvent.upsert), Unordered: true,
	}
}

// noChange is an update that only waits for its write concern.
var noChange = bson.D{unset("verified")}

// AwaitPublished waits until a majority has an event that was refused as a duplicate, and returns
// its stamp.
func (c *Commands) AwaitPublished(id string) store.Command {
	return store.Command{
		Point: protocol.PublishVerify, Kind: store.FindAndModify, Collection: c.Events,
		Filter: bson.D{is("_id", id)}, Update: noChange, Projection: onlyStamp,
	}
}

// AwaitAllPublished is AwaitPublished for several events. The reply only counts them.
func (c *Commands) AwaitAllPublished(ids []string) store.Command {
	return store.Command{
		Point: protocol.PublishVerify, Kind: store.Update, Collection: c.Events,
		Filter: bson.D{in("_id", ids)}, Update: noChange, Multi: true,
	}
}

// restamp keeps the first stamp in firstSequence. That stays the event's order key, also for groups
// that find it later.
func restamp(old bson.Timestamp) bson.D {
	return bson.D{stampNow, is("$min", bson.D{is("firstSequence", old)})}
}

// Restamp replaces a stamp that became visible late, and returns the new one.
func (c *Commands) Restamp(id string, stamp bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.EventRestamp, Kind: store.FindAndModify, Collection: c.Events,
		Filter: bson.D{is("_id", id), is("sequence", stamp)}, Update: restamp(stamp), Projection: onlyStamp,
	}
}

// RestampAll is Restamp for several events. The reply has no stamps.
func (c *Commands) RestampAll(events []Event) store.Command {
	statements := Map(events, func(event Event) store.Statement {
		one := c.Restamp(event.ID, event.Sequence)
		return store.Statement{Filter: one.Filter, Update: one.Update}
	})
	return store.Command{
		Point: protocol.EventRestamp, Kind: store.Update, Collection: c.Events, Statements: statements, Unordered: true, Hint: indexID,
	}
}

// Mark makes every scan find an event that became visible late.
func (c *Commands) Mark(event Event) store.Command {
	return store.Command{
		Point: protocol.EventDoubt, Kind: store.Update, Collection: c.Events,
		Filter: bson.D{is("_id", event.ID), is("sequence", event.Sequence)}, Update: set(isMarked),
	}
}

// RestampMarked replaces the stamps of marked events.
func (c *Commands) RestampMarked(events []*Event) store.Command {
	return c.updateMarked(protocol.EventRestamp, events, restamp)
}

// Unmark confirms the stamps of marked events.
func (c *Commands) Unmark(events []*Event) store.Command {
	return c.updateMarked(protocol.EventSettle, events, func(bson.Timestamp) bson.D { return bson.D{unset("unsettled")} })
}

// UnmarkTimely confirms the stamps of marked events whose publisher has seen them visible in time.
// It leaves an event that has got a later stamp since.
func (c *Commands) UnmarkTimely(ids []string, until bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.EventSettle, Kind: store.Update, Collection: c.Events, Multi: true, Hint: indexID,
		Filter: bson.D{in("_id", ids), isMarked, is("sequence", bson.D{is("$lte", until)}), is("firstSequence", absent)},
		Update: bson.D{unset("unsettled")},
	}
}

func (c *Commands) updateMarked(point store.Point, events []*Event, update func(stamp bson.Timestamp) bson.D) store.Command {
	statements := Map(events, func(event *Event) store.Statement {
		stamp := cmp.Or(event.Restamped, event.Sequence)
		return store.Statement{Filter: bson.D{is("_id", event.ID), is("sequence", stamp), isMarked}, Update: update(stamp)}
	})
	return store.Command{
		Point: point, Kind: store.Update, Collection: c.Events, Statements: statements, Unordered: true, Hint: indexID,
	}
}
