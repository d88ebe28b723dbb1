package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// listen wakes the coordinator when the change stream shows a new event. A stream that fails is
// reported, and goes on after the poll interval where it was. If it cannot, because the oplog is
// too short, or too long to be read within the client's timeout, it begins anew: whatever it
// missed, polling finds.
func (d *discoverer) listen() {
	var seen bson.D
	var got time.Duration // monotonic time at which it was seen
	for !d.closing {
		began := d.host.Monotonic()
		_ = d.supervise(func() (err error) {
			place := seen
			seen, err = d.listenFrom(d.open, place)
			if !reflect.DeepEqual(seen, place) || d.host.Monotonic()-began > d.options.LockTimeout {
				got = d.host.Monotonic()
			}
			return err
		})
		if d.host.Sleep(d.open, d.options.PollInterval) != nil {
			return
		}
		if began-got > longestResume {
			seen = nil
		}
	}
}

// longestResume is how long a stream tries to go on at the same place. Before it answers, a server
// reads all that was written since to any collection, which can take longer than the client waits.
const longestResume = 10 * time.Minute

// listenFrom follows the change stream after a place, or from now on. It returns the place where
// the stream has failed.
func (d *discoverer) listenFrom(ctx context.Context, place bson.D) (seen bson.D, err error) {
	var stream store.Stream
	d.host.GiveWay(func() {
		stream, err = d.store.Watch(ctx, store.Watch{
			Point: protocol.StreamOpen, Collection: d.collections.events,
			Pipeline: []bson.D{{is("$match", bson.D{is("operationType", "insert")})}, {is("$project", ofNewEvents)}},
			MaxAwait: d.options.PollInterval, ResumeAfter: place,
		})
	})
	if err != nil {
		if errors.Is(err, store.ErrUnknownOutcome) {
			seen = place // the server was not reached
		}
		return seen, d.streamError(err)
	}
	defer d.host.GiveWay(func() { _ = stream.Close(d.context) })
	d.listening, d.nextLegacy = true, 0 // at once, for what the last stream missed
	defer func() { d.listening, d.nextLegacy = false, 0 }()
	for {
		var change store.Change
		d.host.GiveWay(func() { change, err = stream.Next(ctx) })
		if err != nil {
			if !store.HasCode(err, store.CodeHistoryLost) {
				seen = stream.Token()
			}
			return seen, d.streamError(err)
		}
		event := decodeEvent(change.Document)
		if topic := d.subscriptions.find(event.Topic); topic != nil && topic.subscribed {
			d.notice(topic, event)
			d.doubt(event, change.Time)
		}
	}
}

// ofNewEvents is what the stream tells of an event. Its data may be large, and only the worker that
// handles it needs that.
var ofNewEvents = func() bson.D {
	fields := bson.D{is("operationType", int32(1)), is("documentKey", int32(1)), is("clusterTime", int32(1))}
	for _, field := range ofEvents {
		fields = append(fields, is("fullDocument."+field.Key, int32(1)))
	}
	return append(fields, is("fullDocument._id", int32(1)))
}()

func (d *discoverer) streamError(err error) error {
	if d.closing {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("fencepost: change stream (the client's timeout must exceed PollInterval): %w", err)
	}
	return fmt.Errorf("fencepost: change stream: %w", err)
}
