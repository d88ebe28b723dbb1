package engine

import (
	"cmp"
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// An event that becomes visible late needs a new stamp: see package discovery. Outside a
// transaction its publisher compares the stamp with the time of the write. If the publisher dies
// first, the change stream shows both times, and a consumer marks the event.

// restamp gives an event a new stamp until one is visible in time, or somebody else has changed the
// event.
func (c *core) restamp(ctx context.Context, id string, stamp bson.Timestamp) error {
	for {
		sent := c.host.Monotonic()
		reply, err := c.run(ctx, store.Command{
			Point: protocol.EventRestamp, Kind: store.FindAndModify, Collection: c.collections.events,
			Filter:     bson.D{is("_id", id), is("sequence", stamp)},
			Update:     newStamp(stamp),
			Projection: bson.D{is("sequence", int32(1))},
		})
		if err != nil || reply.Document == nil {
			return err
		}
		if stamp = decodeEvent(reply.Document).Sequence; !c.written(sent, reply.Time).IsLate(stamp) {
			return nil
		}
	}
}

// written describes a write whose reply has just arrived.
func (c *core) written(sent time.Duration, visible bson.Timestamp) discovery.Write {
	return discovery.Write{Visible: visible, Took: c.host.Monotonic() - sent}
}

// stampNow lets the server write its logical clock into the event.
var stampNow = is("$currentDate", bson.D{is("sequence", bson.D{is("$type", "timestamp")})})

// newStamp replaces a stamp. The event keeps the first in firstSequence: it is its place in an
// ordered topic, also for groups that find the event only later.
func newStamp(old bson.Timestamp) bson.D {
	return bson.D{stampNow, is("$min", bson.D{is("firstSequence", old)})}
}

// doubt remembers an event that became visible late, although it was not published in a
// transaction. Usually its publisher has seen to it. If that one is dead, nobody else knows.
func (d *discoverer) doubt(event eventDocument, visible bson.Timestamp) {
	if event.Marked || event.Legacy() || !discovery.IsLate(event.Sequence, visible) {
		return
	}
	d.doubtful = append(d.doubtful, event)
	d.news.wake()
}

// markDoubtful marks them as unsettled, so that every look finds them.
func (d *discoverer) markDoubtful(ctx context.Context) error {
	for len(d.doubtful) > 0 {
		event := d.doubtful[0]
		_, err := d.run(ctx, store.Command{
			Point: protocol.EventDoubt, Kind: store.Update, Collection: d.collections.events,
			Filter: bson.D{is("_id", event.ID), is("sequence", event.Sequence)},
			Update: bson.D{is("$set", bson.D{is("unsettled", true)})},
		})
		if err != nil {
			return err // the next pass tries again
		}
		d.subscriptions.find(event.Topic).quiet = quiet{}
		d.doubtful = d.doubtful[1:]
	}
	return nil
}

// stamper is a discovery.Stamper.
type stamper struct {
	ctx        context.Context
	collection string
	do         func(context.Context, store.Command) (store.Reply, error)
	monotonic  func() time.Duration
}

func (s stamper) Restamp(events []*eventDocument) (int, discovery.Write, error) {
	sent := s.monotonic()
	reply, err := s.updateMarked(protocol.EventRestamp, events, newStamp)
	return int(reply.Matched), discovery.Write{Visible: reply.Time, Took: s.monotonic() - sent}, err
}

func (s stamper) Unmark(events []*eventDocument) (int, error) {
	reply, err := s.updateMarked(protocol.EventSettle, events, func(bson.Timestamp) bson.D {
		return bson.D{is("$unset", bson.D{is("unsettled", "")})}
	})
	return int(reply.Matched), err
}

func (s stamper) ReadStamps(events []*eventDocument, asOf bson.Timestamp) (map[string]bson.Timestamp, error) {
	ids := list(events, func(event *eventDocument) string { return event.ID })
	reply, err := s.do(s.ctx, store.Command{
		Point: protocol.PublishStamps, Kind: store.Find, Collection: s.collection,
		Filter: bson.D{is("_id", bson.D{is("$in", ids)})}, Projection: up("sequence"), After: asOf,
	})
	stamps := map[string]bson.Timestamp{} // looked up only
	for _, event := range decodeEvents(reply.Documents) {
		stamps[event.ID] = event.Sequence
	}
	return stamps, err
}

func (s stamper) updateMarked(point store.Point, events []*eventDocument, update func(stamp bson.Timestamp) bson.D) (store.Reply, error) {
	statements := make([]store.Statement, len(events))
	for i, event := range events {
		stamp := cmp.Or(event.Restamped, event.Sequence)
		statements[i] = store.Statement{
			Filter: bson.D{is("_id", event.ID), is("sequence", stamp), is("unsettled", true)},
			Update: update(stamp),
		}
	}
	return s.do(s.ctx, store.Command{
		Point: point, Kind: store.Update, Collection: s.collection, Statements: statements, Unordered: true, Hint: indexID,
	})
}
