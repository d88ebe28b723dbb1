package engine

import (
	"context"
	"fmt"
	"maps"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Message is an event to be published.
type Message[T any] struct {
	Data    T
	Headers map[string]string
	Key     string // see PublishOptions.Key
}

// PublishAll stores many events, with one command for every thousand, and returns their IDs in the
// order of the messages. An ordered topic delivers them in that order, unless the database takes
// longer than five seconds for one command: then the first of them can come last.
//
// It is not atomic, unless ctx belongs to a transaction. With an error it returns the IDs of the
// messages that are stored, which are the first ones. Each of the others may or may not be stored.
// Like Publish, it sends the same events again while the outcome of a write is unknown.
func (t Topic[T]) PublishAll(ctx context.Context, e *Engine, messages []Message[T]) (ids []string, err error) {
	if err := checkTopic(t.name); err != nil {
		return nil, err
	}
	traced := map[string]string{}
	ctx, span := e.publishSpan(ctx, t.name, traced)
	defer func() { endSpan(span, errorText(err)) }()
	events := make([]newEvent, len(messages))
	for i, message := range messages {
		headers := map[string]string{}
		maps.Copy(headers, message.Headers)
		maps.Copy(headers, traced) // as Publish does, also for an event that is passed on
		if events[i], err = e.newEvent(t.name, message.Data, headers, message.Key); err != nil {
			return nil, fmt.Errorf("%w (message %d of %d)", err, i+1, len(messages))
		}
	}
	e.host.Enter(func() { ids, err = e.publishAll(ctx, t.name, events) })
	e.tellPublished(ctx, t.name, len(events), ids, err)
	return ids, err
}

// tellPublished shows a simulation what the caller is told of each event.
func (e *Engine) tellPublished(ctx context.Context, topic string, events int, ids []string, err error) {
	if e.observer == nil {
		return
	}
	for i := range events {
		told, problem := observe.Publication{Topic: topic, InTransaction: e.inTransaction(ctx)}, err
		if i < len(ids) {
			told.Event, problem = ids[i], nil
		}
		e.observer.Published(told, problem)
	}
}

// newEvent is an event that has no ID yet.
type newEvent struct {
	data    bson.RawValue
	headers map[string]string
	key     string
	size    int // of data, headers and topic, in bytes
}

// What one command carries at the most. A server takes messages of 48 MB.
const (
	mostTogether      = 1000
	mostBytesTogether = 16 << 20
)

func (e *Engine) publishAll(ctx context.Context, topic string, events []newEvent) (ids []string, err error) {
	if e.refuses(ctx) {
		return nil, ErrClosed
	}
	for len(events) > 0 {
		count := together(events)
		stored, err := e.publishTogether(ctx, topic, events[:count])
		if err != nil {
			return ids, err
		}
		ids, events = append(ids, stored...), events[count:]
	}
	return ids, nil
}

// together is how many of the events one command takes: at least the first.
func together(events []newEvent) (count int) {
	for size := 0; count < min(len(events), mostTogether); count++ {
		if size += events[count].size; count > 0 && size > mostBytesTogether {
			break
		}
	}
	return count
}

// publishTogether stores events with one command.
func (e *Engine) publishTogether(ctx context.Context, topic string, events []newEvent) (ids []string, err error) {
	command := store.Command{Point: protocol.Publish, Kind: store.Update, Collection: e.collections.events, Unordered: true}
	inTransaction, all := e.inTransaction(ctx), bson.A{}
	unkeyed, keys := bson.A{}, map[string]bool{} // looked up only
	for _, event := range events {
		id, fields := e.eventID(topic, event.key), e.eventFields(topic, event.data, event.headers)
		ids = append(ids, id)
		switch {
		case event.key == "":
			unkeyed = append(unkeyed, id)
		case keys[event.key]:
			continue
		default:
			keys[event.key] = true
		}
		if inTransaction || event.key != "" {
			fields = unsettled(fields)
		}
		all = append(all, id)
		filter, update := storing(id, fields)
		command.Statements = append(command.Statements, store.Statement{Filter: filter, Update: update, Upsert: true})
	}
	them := bson.D{is("_id", bson.D{is("$in", all)})}
	if inTransaction { // see publishInTransaction
		if len(keys) > 0 {
			command.Statements, err = e.withoutStored(ctx, command.Statements, them)
		}
		if err == nil && len(command.Statements) > 0 {
			_, err = e.run(ctx, command)
		}
		return ids, err
	}
	sent := e.host.Monotonic()
	visible, err := e.storeTogether(ctx, command, them)
	if err != nil {
		return nil, err
	}
	// what was answered so soon cannot have been stamped long before; a stamp counts whole seconds
	if write := e.written(sent, visible); len(unkeyed) > 0 && write.Took >= (discovery.Window-1)*time.Second {
		if err := e.restampLate(ctx, bson.D{is("_id", bson.D{is("$in", unkeyed)})}, write); err != nil {
			return nil, err
		}
	}
	e.telemetry.published.Add(ctx, int64(len(ids)), e.labels(topic))
	if subscribed := e.subscriptions.find(topic); subscribed != nil {
		for _, id := range ids {
			e.news.announce(subscribed, id)
		}
	}
	return ids, nil
}

// storeTogether returns when all of them were visible.
func (e *Engine) storeTogether(ctx context.Context, command store.Command, them bson.D) (visible bson.Timestamp, err error) {
	reply, err := e.send(ctx, command)
	if !store.IsDuplicateKey(err) {
		return reply.Time, err
	}
	// an earlier sending has stored some: see storeEvent
	duplicate := err
	verified, err := e.run(ctx, store.Command{
		Point: protocol.PublishVerify, Kind: store.Update, Collection: e.collections.events, Multi: true,
		Filter: them, Update: bson.D{is("$unset", bson.D{is("verified", "")})},
	})
	if err == nil && int(verified.Matched) < len(command.Statements) {
		err = whyMissing(duplicate)
	}
	return verified.Time, err
}

// restampLate gives those events a new stamp that may have become visible too late for theirs. That
// puts them behind the others.
func (e *Engine) restampLate(ctx context.Context, them bson.D, write discovery.Write) error {
	reply, err := e.run(ctx, store.Command{
		Point: protocol.PublishStamps, Kind: store.Find, Collection: e.collections.events,
		Filter:     them,
		Projection: bson.D{is("sequence", int32(1))},
		Sort:       bson.D{is("sequence", int32(1))},
		After:      write.Visible,
	})
	for _, event := range decodeEvents(reply.Documents) {
		if !write.IsLate(event.Sequence) {
			break
		}
		if err := e.restamp(ctx, event.ID, event.Sequence); err != nil {
			return err
		}
	}
	return err
}
