package lifecycle

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The queries of discovery. The caller sets Command.After where a query must be causally
// consistent.

// feed describes how stamped or legacy events are selected and ordered.
type feed struct {
	legacy bool
	point  store.Point
	field  string
	order  bson.D
	only   bson.D // excludes events of the other feed that have the field too
}

var (
	stampedFeed = &feed{false, protocol.DiscoveryScan, "sequence", Ascending("sequence", "_id"), nil}
	legacyFeed  = &feed{true, protocol.DiscoveryLegacy, "createdAt", Ascending("createdAt", "_id"), bson.D{is("sequence", absent)}}
)

func feedOf(legacy bool) *feed {
	if legacy {
		return legacyFeed
	}
	return stampedFeed
}

func (f *feed) value(at Position) any {
	if f.legacy {
		return at.CreatedAt
	}
	return at.Sequence
}

// after returns the branches of an $or that match a topic's events after a position. Each branch
// repeats all conditions, so that the server serves it from an index.
func (f *feed) after(topic string, from Position, conditions ...bson.E) bson.A {
	branch := func(position ...bson.E) bson.D {
		return slices.Concat(bson.D{is("topic", topic)}, f.only, conditions, position)
	}
	if from == (Position{}) && f.legacy {
		return bson.A{branch(is("createdAt", present))} // of any year
	}
	return bson.A{
		branch(is(f.field, bson.D{is("$gt", f.value(from))})),
		branch(is(f.field, f.value(from)), is("_id", bson.D{is("$gt", from.EventID)})),
	}
}

// branches match a topic's new and marked events.
func (f *feed) branches(scan TopicScan) bson.A {
	if f.legacy {
		return f.after(scan.Topic, scan.From)
	}
	return append(f.after(scan.Topic, scan.From), bson.D{is("topic", scan.Topic), isMarked})
}

func (f *feed) page(branches bson.A, fields bson.D, limit int) []bson.D {
	return []bson.D{match(is("$or", branches)), {is("$sort", f.order)}, {is("$limit", int64(limit))}, {is("$project", fields)}}
}

var (
	eventMetadata = Ascending("topic", "sequence", "firstSequence", "createdAt", "unsettled", "delayedAt", "delayMs",
		keptUntilField, "expiresAt", "expireUnfinished", OrderingKey)
	wholeEvent = slices.Concat(eventMetadata, Ascending("data", "encoding", "codecs", "registry", "uncoded", "protobuf", "omitted", "headers"))
)

// Scan is a query for the new events of several topics, in one kind of feed.
type Scan struct {
	Legacy   bool
	Topics   []TopicScan
	WithData bool
	Limit    int
}

// TopicScan is one topic's part in a Scan.
type TopicScan struct {
	Topic string
	From  Position
	// Probe topics share two $or branches, which start at their earliest From. Other topics have
	// three branches each.
	Probe bool
}

func (s Scan) branches() (branches bson.A) {
	var probed []string
	var from bson.Timestamp
	for _, topic := range s.Topics {
		if !topic.Probe {
			branches = append(branches, feedOf(s.Legacy).branches(topic)...)
			continue
		}
		if probed == nil || topic.From.Sequence.Before(from) {
			from = topic.From.Sequence
		}
		probed = append(probed, topic.Topic)
	}
	if probed == nil {
		return branches
	}
	topics := in("topic", probed)
	return append(branches, bson.D{topics, is("sequence", bson.D{is("$gte", from)})}, bson.D{topics, isMarked})
}

func (s Scan) fields() bson.D {
	if s.WithData {
		return wholeEvent
	}
	return eventMetadata
}

// Decode decodes the events that the scan found.
func (s Scan) Decode(found []bson.D) []Event {
	events := DecodeEvents(found)
	for i := range events {
		events[i].Whole = s.WithData
	}
	return events
}

// ScanEvents finds the first events of all topics together.
func (c *Commands) ScanEvents(s Scan) store.Command {
	f := feedOf(s.Legacy)
	return store.Command{
		Point: f.point, Kind: store.Find, Collection: c.Events,
		Filter: bson.D{is("$or", s.branches())}, Projection: s.fields(), Sort: f.order, Limit: int64(s.Limit),
	}
}

// ScanEachTopic finds the first events of each topic, without their data.
func (c *Commands) ScanEachTopic(legacy bool, topics []TopicScan, limit int) store.Command {
	f := feedOf(legacy)
	pipeline := f.page(f.branches(topics[0]), eventMetadata, limit)
	for _, topic := range topics[1:] {
		pipeline = append(pipeline, union(c.Events, f.page(f.branches(topic), eventMetadata, limit)...))
	}
	return store.Command{Point: f.point, Kind: store.Aggregate, Collection: c.Events, Pipeline: pipeline}
}

// Poll is the only query of an idle process. It joins PendingDeliveries, ScanEvents, and the
// group's subscriptions that are paused, have a gap to report, or have a version.
func (c *Commands) Poll(pending PendingPage, s Scan) store.Command {
	return store.Command{
		Point: protocol.ReconcileScan, Kind: store.Aggregate, Collection: c.Deliveries,
		Pipeline: []bson.D{
			match(c.pendingFilter(pending)...), {is("$sort", byEventID)}, {is("$limit", int64(pending.Limit))},
			union(c.Events, feedOf(s.Legacy).page(s.branches(), s.fields(), s.Limit)...),
			union(c.Subscriptions, match(c.ofGroup, is("$or", bson.A{bson.D{is(Paused, true)}, hasUnreportedGap, hasVersion}))),
		},
	}
}

var hasVersion = bson.D{is("configVersion", bson.D{is("$gt", int64(0))})}

// DecodePoll splits the result of Poll.
func (s Scan) DecodePoll(found []bson.D) (pending []Delivery, events []Event, subscriptions []Subscription) {
	for len(found) > 0 && document.Has(found[len(found)-1], "offsetReset") {
		subscriptions = append(subscriptions, DecodeSubscription(found[len(found)-1]))
		found = found[:len(found)-1]
	}
	deliveries := 0
	for deliveries < len(found) && document.Has(found[deliveries], "eventId") {
		deliveries++
	}
	return DecodeDeliveries(found[:deliveries]), s.Decode(found[deliveries:]), subscriptions
}

// EventPositions lists the event positions that follow after, up to the stamp of upTo. It reads
// only an index.
func (c *Commands) EventPositions(legacy bool, topic string, after, upTo Position, limit int) store.Command {
	f := feedOf(legacy)
	return store.Command{
		Point: protocol.DiscoveryLate, Kind: store.Find, Collection: c.Events,
		Filter:     bson.D{is("$or", f.after(topic, after, is(f.field, bson.D{is("$lte", f.value(upTo))})))},
		Projection: Ascending(f.field), Sort: f.order, Limit: int64(limit),
	}
}

func (c *Commands) fetchEvents(legacy bool, limit int, filter ...bson.E) store.Command {
	return store.Command{
		Point: protocol.DiscoveryFetch, Kind: store.Find, Collection: c.Events,
		Filter: filter, Projection: eventMetadata, Sort: feedOf(legacy).order, Limit: int64(limit),
	}
}

// EventsByID finds events, without their data.
func (c *Commands) EventsByID(legacy bool, ids []string) store.Command {
	return c.fetchEvents(legacy, 0, in("_id", ids))
}

// MarkedEvents finds marked events up to a stamp.
func (c *Commands) MarkedEvents(legacy bool, topic string, upTo bson.Timestamp, limit int) store.Command {
	return c.fetchEvents(legacy, limit, is("topic", topic), isMarked, is("sequence", bson.D{is("$lte", upTo)}))
}

// RestampedEvents finds events with a stamp after the given one and an order key up to key. It asks
// only for order keys that done does not cover, and for stamps that are newer than done.
func (c *Commands) RestampedEvents(legacy bool, topic string, after, key bson.Timestamp, done discovery.Moved) store.Command {
	ofTopic, newer := is("topic", topic), after
	if done.At.After(newer) {
		newer = done.At
	}
	return c.fetchEvents(legacy, 0, is("$or", bson.A{
		bson.D{ofTopic, is("firstSequence", bson.D{is("$gt", done.Key), is("$lte", key)}), is("sequence", bson.D{is("$gt", after)})},
		bson.D{ofTopic, is("sequence", bson.D{is("$gt", newer)}), is("firstSequence", bson.D{is("$lte", done.Key)})},
	}))
}

// NewestEventsFrom lists the positions of a topic's events from a time on, newest first. It ends at
// upTo, unless that is zero.
func (c *Commands) NewestEventsFrom(legacy bool, topic string, from, upTo Position, limit int) store.Command {
	f := feedOf(legacy)
	bounds := bson.D{is("$gte", f.value(from))}
	if upTo != (Position{}) {
		bounds = append(bounds, is("$lte", f.value(upTo)))
	}
	return c.newestEvents(f, topic, bounds, limit)
}

// NewestEventBefore finds the position of a topic's last event before a time.
func (c *Commands) NewestEventBefore(legacy bool, topic string, until Position) store.Command {
	f := feedOf(legacy)
	return c.newestEvents(f, topic, bson.D{is("$lt", f.value(until))}, 1)
}

func (c *Commands) newestEvents(f *feed, topic string, bounds bson.D, limit int) store.Command {
	return store.Command{
		Point: protocol.SubscriptionLatest, Kind: store.Find, Collection: c.Events,
		Filter:     slices.Concat(f.only, bson.D{is("topic", topic), is(f.field, bounds)}),
		Projection: Ascending(f.field), Sort: bson.D{is(f.field, int32(-1)), is("_id", int32(-1))}, Limit: int64(limit),
	}
}

// CountEventsUpTo counts a topic's stamped events up to a stamp, as the field "n".
func (c *Commands) CountEventsUpTo(topic string, upTo bson.Timestamp, limit int) store.Command {
	return store.Command{
		Point: protocol.SubscriptionLatest, Kind: store.Aggregate, Collection: c.Events,
		Pipeline: []bson.D{
			match(is("topic", topic), is("sequence", bson.D{is("$lte", upTo)})), {is("$limit", int64(limit))}, {is("$count", "n")},
		},
	}
}

// EventsToConfirm finds marked events that were first stamped by a cluster time, or all for nil.
func (c *Commands) EventsToConfirm(topic string, by *bson.Timestamp, limit int) store.Command {
	filter := bson.D{is("topic", topic), isMarked}
	if by != nil {
		upTo := bson.D{is("$lte", *by)}
		filter = append(filter, is("$or", bson.A{bson.D{is("sequence", upTo)}, bson.D{is("firstSequence", upTo)}}))
	}
	return store.Command{
		Point: protocol.SubscriptionLatest, Kind: store.Find, Collection: c.Events,
		Filter: filter, Projection: eventMetadata, Limit: int64(limit),
	}
}

// WatchEvents is the change stream of new events. It omits their data, which may be large.
func (c *Commands) WatchEvents(maxAwait time.Duration, resumeAfter bson.D) store.Watch {
	fields := Ascending("operationType", "documentKey", "clusterTime")
	for _, field := range slices.Concat(eventMetadata, byID) {
		fields = append(fields, is("fullDocument."+field.Key, field.Value))
	}
	return store.Watch{
		Point: protocol.StreamOpen, Collection: c.Events, MaxAwait: maxAwait, ResumeAfter: resumeAfter,
		Pipeline: []bson.D{match(is("operationType", "insert")), {is("$project", fields)}},
	}
}
