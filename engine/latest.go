package engine

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A group that begins with the latest gets what becomes visible after its start. The newest stamp
// does not tell that: an event that was stamped before may become visible afterwards. So the group
// begins behind the visibility window, as every cursor does. The subscription names the events
// within the window that were there at the start, and each process takes them for seen. They are
// forgotten when the cursor has passed them.

// mostSkipped bounds how many events a subscription names, the newest. Where more lie within the
// window, the group gets the others, too: a cursor among them would pass what is not visible yet.
const mostSkipped = 10_000

// latestStart returns the fields of a subscription that begins now.
func (s *subscriptions) latestStart(ctx context.Context, topic string) (fields bson.D, err error) {
	now, err := s.settleAll(ctx, topic)
	if err != nil {
		return nil, err
	}
	var skipped []cursor
	for _, feed := range []feed{newFeed(true), newFeed(false)} {
		start, recent, err := s.startOf(ctx, topic, &feed, now)
		if err != nil {
			return nil, err
		}
		fields = append(fields, feed.storedCursor(start)...)
		for _, event := range recent {
			skipped = append(skipped, event.Position())
		}
	}
	return append(fields, storedSkipped(skipped)...), nil
}

// storedSkipped is how a subscription names events that were there before it.
func storedSkipped(events []cursor) bson.D {
	if len(events) == 0 {
		return nil
	}
	skipped := make(bson.A, len(events))
	for i, event := range events {
		feed := newFeed(event.Sequence.IsZero())
		skipped[i] = bson.D{is("_id", event.EventID), is(feed.field(), feed.value(event))}
	}
	return bson.D{is("skipped", skipped)}
}

// startOf returns where the group begins in a feed, and the events behind that which are there.
func (s *subscriptions) startOf(ctx context.Context, topic string, feed *feed, now bson.Timestamp) (start cursor, recent []eventDocument, err error) {
	recent, err = s.newest(ctx, topic, feed, mostSkipped, "$gte", now)
	if err != nil {
		return start, nil, err
	}
	before, err := s.newest(ctx, topic, feed, 1, "$lt", now)
	if len(before) > 0 {
		start = before[0].Position()
	}
	return start, recent, err
}

// newest finds the events of a feed within the visibility window ("$gte") or before it ("$lt"), the
// newest first.
func (s *subscriptions) newest(ctx context.Context, topic string, feed *feed, limit int64, side string, now bson.Timestamp) ([]eventDocument, error) {
	reply, err := s.run(ctx, store.Command{
		Point: protocol.SubscriptionLatest, Kind: store.Find, Collection: s.collections.events,
		Filter:     append(feed.only(), is("topic", topic), is(feed.field(), bson.D{is(side, feed.value(discovery.WindowStart(now, s.options.LegacyWindow)))})),
		Projection: bson.D{is(feed.field(), int32(1))},
		Sort:       bson.D{is(feed.field(), int32(-1)), is("_id", int32(-1))},
		Limit:      limit,
		After:      now,
	})
	return decodeEvents(reply.Documents), err
}

// settleAll settles the stamps of all events of the topic that were published in transactions and
// are there already, so that none of them gets a new one later and is taken for a new event. There
// can be many: it goes page by page, and who begins again finds only what is left. Others may
// settle them at the same time. It returns the database's logical clock.
func (s *subscriptions) settleAll(ctx context.Context, topic string) (now bson.Timestamp, err error) {
	there := bson.D{is("topic", topic), is("unsettled", true)}
	var clock discovery.Clock // kept, or rival subscribers would replace each other's stamps for ever
	for {
		asked := s.host.Monotonic()
		reply, err := s.run(ctx, store.Command{
			Point: protocol.SubscriptionLatest, Kind: store.Find, Collection: s.collections.events,
			Filter: there, Projection: ofEvents, Limit: mostTogether,
		})
		if err == nil {
			clock.Observe(reply.Time, asked, s.host.Monotonic())
			db := stamper{ctx, s.collections.events, s.run, s.host.Monotonic}
			err = discovery.ConfirmStamps(db, decodeEvents(reply.Documents), &clock)
		}
		if now.IsZero() { // what comes later is new for the group
			now = reply.Time
			before := bson.D{is("$lte", now)}
			there = append(there, is("$or", bson.A{bson.D{is("sequence", before)}, bson.D{is("firstSequence", before)}}))
		}
		switch {
		case errors.Is(err, discovery.ErrRestamped): // by others, who will have settled them in a moment
		case err != nil || len(reply.Documents) < mostTogether:
			return reply.Time, err
		}
	}
}

func decodeSkipped(value any) (skipped []cursor) {
	list, _ := value.(bson.A)
	for _, entry := range list {
		event, _ := entry.(bson.D)
		skipped = append(skipped, decodeEvent(event).Position())
	}
	return skipped
}

// skip takes the events for seen.
func (t *topicState) skip(events []cursor) {
	t.beforeStart = nil
	for _, event := range slices.Backward(events) { // the oldest first: the horizon is in that order
		if feed := t.feedOf(event); !feed.Cursor.Passed(event) {
			feed.Remember(event, 0)
			feed.Owned = true // see that the cursor passes them
			t.beforeStart = append(t.beforeStart, event)
		}
	}
}

// skippedUntil names the field that goes when the feed's cursor moves there, if it has then passed
// all events in it.
func (t *topicState) skippedUntil(feed *feed, to cursor) bson.D {
	if len(t.beforeStart) == 0 || slices.ContainsFunc(t.beforeStart, func(event cursor) bool {
		other := t.feedOf(event)
		return !other.Cursor.Passed(event) && !(other == feed && to.Passed(event))
	}) {
		return nil
	}
	return bson.D{is("skipped", "")}
}
