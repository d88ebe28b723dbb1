package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// publishTries bounds how often one publication is sent while its outcome is unknown.
const publishTries = 3

// publish stores an event by an upsert, since only an update can have the server stamp it
// ($currentDate): the sequence orders the events of a topic by the database's clock, whatever the
// publishers' clocks say.
func (e *Engine) publish(ctx context.Context, topic string, data any, headers map[string]string) (string, error) {
	if e.refuses(ctx) {
		return "", ErrClosed
	}
	id := e.host.NewID()
	fields := e.eventFields(topic, data, headers)
	if e.inTransaction(ctx) {
		return id, e.publishInTransaction(ctx, id, fields)
	}
	sent := e.host.Monotonic()
	stored, err := e.storeEvent(ctx, id, fields)
	if err != nil {
		return "", err
	}
	if !stored.stamp.IsZero() && e.written(sent, stored.at).IsLate(stored.stamp) {
		if err := e.restamp(ctx, id, stored.stamp); err != nil {
			return "", err
		}
	}
	e.telemetry.published.Add(ctx, 1, e.labels(topic))
	if subscribed := e.subscriptions.find(topic); subscribed != nil {
		e.news.announce(subscribed, id)
	}
	return id, nil
}

// refuses tells whether it is too late to publish. A handler that Close waits for may finish its
// work, and what it publishes belongs to it.
func (e *Engine) refuses(ctx context.Context) bool {
	return e.closing && !e.inHandler(ctx) || e.context.Err() != nil
}

func (e *Engine) inTransaction(ctx context.Context) bool {
	s, can := e.store.(store.Transactional)
	return can && s.InTransaction(ctx)
}

// publishInTransaction adds an event to the caller's transaction. It is not sent again: after an
// error the whole transaction is for the caller to repeat. Discovery looks after its stamp.
func (e *Engine) publishInTransaction(ctx context.Context, id string, fields bson.D) error {
	filter, update := storing(id, unsettled(fields))
	_, err := e.run(ctx, store.Command{
		Point: protocol.Publish, Kind: store.Update, Collection: e.collections.events,
		Filter: filter, Update: update, Upsert: true,
	})
	return err
}

// storing is the upsert that stores an event, unless it is stored.
func storing(id string, fields bson.D) (filter, update bson.D) {
	return bson.D{is("_id", id), is("sequence", absent)}, bson.D{is("$setOnInsert", fields), stampNow}
}

// unsettled marks an event that becomes visible at some other time than that of its stamp.
func unsettled(fields bson.D) bson.D { return append(fields, is("unsettled", true)) }

// publication is when an event was stamped, and when it was visible at the latest.
type publication struct{ stamp, at bson.Timestamp }

func (e *Engine) storeEvent(ctx context.Context, id string, fields bson.D) (stored publication, err error) {
	filter, update := storing(id, fields)
	command := store.Command{
		Point: protocol.Publish, Kind: store.FindAndModify, Collection: e.collections.events,
		Filter: filter, Update: update, Projection: bson.D{is("sequence", int32(1))}, Upsert: true,
	}
	reply, err := e.send(ctx, command)
	if duplicate := err; store.IsDuplicateKey(err) {
		// The ID is ours alone: an earlier sending of this command has stored it. A majority
		// may not have it yet. A write that changes nothing waits for that.
		reply, err = e.run(ctx, store.Command{
			Point: protocol.PublishVerify, Kind: store.FindAndModify, Collection: e.collections.events,
			Filter: bson.D{is("_id", id)}, Update: bson.D{is("$unset", bson.D{is("verified", "")})}, Projection: command.Projection,
		})
		if err == nil && reply.Document == nil {
			err = whyMissing(duplicate)
		}
	}
	return publication{decodeEvent(reply.Document).Sequence, reply.Time}, err
}

// whyMissing explains an event that was refused as a duplicate and is not stored. Either a unique
// index that somebody has added refuses it, or a failover has rolled back an earlier sending.
func whyMissing(duplicate error) error {
	otherIndex := func(e *store.Error) bool { return !strings.Contains(e.Message, " index: _id_ ") }
	server, _ := errors.AsType[*store.Error](duplicate)
	if otherIndex(server) || slices.ContainsFunc(server.Others, otherIndex) {
		return duplicate
	}
	return fmt.Errorf("fencepost: %s: %w: an event is missing after it was sent again", protocol.Publish, store.ErrUnknownOutcome)
}

// send sends a publication, and again while its outcome is unknown.
func (e *Engine) send(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := e.run(ctx, command)
	for try := 1; try < publishTries && errors.Is(err, store.ErrUnknownOutcome) && ctx.Err() == nil; try++ {
		reply, err = e.run(ctx, command)
	}
	return reply, err
}

func (e *Engine) eventFields(topic string, data any, headers map[string]string) bson.D {
	fields := bson.D{is("topic", topic), is("data", data), is("createdAt", bson.NewDateTimeFromTime(e.host.Now()))}
	if encoding := e.codec.Encoding(); encoding != payload.Default {
		fields = append(fields, is("encoding", string(encoding)))
	}
	if len(headers) > 0 {
		var ordered bson.D
		for _, key := range slices.Sorted(maps.Keys(headers)) {
			ordered = append(ordered, is(key, headers[key]))
		}
		fields = append(fields, is("headers", ordered))
	}
	if e.options.EventRetention != KeepForever {
		fields = append(fields, is("expiresAt", after(bson.NewDateTimeFromTime(e.serverNow()), e.options.EventRetention)))
	}
	return fields
}
