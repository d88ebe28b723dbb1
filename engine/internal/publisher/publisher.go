// Package publisher stores events, and replaces stamps that became visible late. Package discovery
// explains why a stamp must become visible in time.
package publisher

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Publisher stores events.
type Publisher struct {
	*process.Process
	// OnPublished is called for each event that was stored outside a transaction.
	OnPublished func(topic, id string)

	timely      []string       // the events that Settle is to unmark
	timelySince time.Duration  // when the first was noted
	timelyUntil bson.Timestamp // none has a later stamp
	isSettling  bool
}

// Message is an encoded event that has no ID yet.
type Message struct {
	Data        bson.RawValue
	Format      payload.Format
	Headers     map[string]string
	Key         string
	OrderingKey string
	Delay       time.Duration
	Size        int // of data, headers and topic, in bytes
	// Repeats reports whether the data of an event with the same Key is that of this message.
	Repeats func(data any, format payload.Format) bool
}

// Publish stores one event that has no key, and returns its ID.
func (p *Publisher) Publish(ctx context.Context, topic string, message Message) (string, error) {
	if p.isClosedFor(ctx) {
		return "", process.ErrClosed
	}
	event := p.newEvent(topic, message)
	if p.InTransaction(ctx) { // not sent again: after an error the caller repeats the transaction
		_, err := p.Run(ctx, p.Commands.PublishInTransaction(event))
		return event.ID, err
	}
	sent := p.Now()
	stamp, visible, err := p.storeOne(ctx, event)
	if err == nil && !stamp.IsZero() && p.write(sent, visible).IsLate(stamp) {
		err = afterStoring(p.restamp(ctx, event.ID, stamp))
	}
	if err != nil {
		return "", err
	}
	p.published(ctx, topic, event.ID)
	return event.ID, nil
}

// isClosedFor reports whether the engine refuses a publication. Running handlers may still publish
// while Close waits for them.
func (p *Publisher) isClosedFor(ctx context.Context) bool {
	return p.Closing && !p.InHandler(ctx) || p.Context.Err() != nil
}

func (p *Publisher) newEvent(topic string, message Message) lifecycle.NewEvent {
	event := lifecycle.NewEvent{
		ID: p.eventID(topic, message.Key), Topic: topic, Data: message.Data, Headers: message.Headers,
		Encoding: string(message.Format.Encoding), Registry: message.Format.Registry, Uncoded: message.Format.Uncoded,
		Protobuf: message.Format.Protobuf, Omitted: message.Format.Omitted,
		CreatedAt: bson.NewDateTimeFromTime(p.Host.Now()), Delay: message.Delay, OrderingKey: message.OrderingKey,
	}
	if p.EventRetention > 0 {
		due := lifecycle.After(bson.NewDateTimeFromTime(p.ServerNow()), message.Delay)
		event.KeptUntil = lifecycle.After(due, p.EventRetention)
		event.MayExpire = p.ExpireUnfinished
	}
	return event
}

// eventID returns a new ID, or the UUIDv8 of a key, so that the _id index deduplicates.
//
// The latter's first byte is zero. This is a stored format: it must not change.
func (p *Publisher) eventID(topic, key string) string {
	if key == "" {
		return p.Host.NewID()
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%d:%s%s", len(topic), topic, key))
	id[0], id[6], id[8] = 0, id[6]&0x0f|0x80, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

func (p *Publisher) published(ctx context.Context, topic string, ids ...string) {
	p.Telemetry.Published(ctx, topic, len(ids))
	for _, id := range ids {
		p.OnPublished(topic, id)
	}
}

// storeOne returns the event's stamp, and a cluster time at which it was visible.
func (p *Publisher) storeOne(ctx context.Context, event lifecycle.NewEvent) (stamp, visible bson.Timestamp, err error) {
	reply, err := p.send(ctx, p.Commands.Publish(event))
	if duplicate := err; store.IsDuplicateKey(err) { // the ID is new, so an earlier try stored it
		reply, err = p.Run(ctx, p.Commands.AwaitPublished(event.ID))
		if err == nil && reply.Document == nil {
			err = explainMissing(duplicate)
		} else {
			err = afterStoring(err)
		}
	}
	return lifecycle.DecodeEvent(reply.Document).Sequence, reply.Time, err
}

// timeouts has the deadline of each try of a publication. They grow, since a large write or a
// failover takes long. The last try is left to the store's own limit.
var timeouts = [...]time.Duration{10 * time.Second, 30 * time.Second, 0}

// send repeats an idempotent command while its outcome is unknown.
func (p *Publisher) send(ctx context.Context, command store.Command) (reply store.Reply, err error) {
	for try, timeout := range timeouts {
		command.Timeout = timeout
		reply, err = p.Run(ctx, command)
		if try > 0 && !store.IsDuplicateKey(err) && !errors.Is(err, store.ErrUnknownOutcome) {
			return reply, afterStoring(err)
		}
		if !errors.Is(err, store.ErrUnknownOutcome) || ctx.Err() != nil {
			break
		}
	}
	return reply, err
}

// afterStoring marks the error of a command that follows a write which may have been applied. The
// command itself may have been refused, but the caller must not take the publication for refused.
func afterStoring(err error) error {
	if err == nil || errors.Is(err, store.ErrUnknownOutcome) {
		return err
	}
	return fmt.Errorf("%w, after a write with its %w", err, store.ErrUnknownOutcome)
}

// explainMissing returns the error for an event that was refused as a duplicate but is not stored.
// Either a user's unique index refused it, or a failover rolled back an earlier try.
func explainMissing(duplicate error) error {
	otherIndex := func(e *store.Error) bool { return !strings.Contains(e.Message, " index: _id_ ") }
	server, _ := errors.AsType[*store.Error](duplicate)
	if otherIndex(server) || slices.ContainsFunc(server.Others, otherIndex) {
		return duplicate
	}
	return fmt.Errorf("fencepost: %s: %w: an event is missing after it was sent again", protocol.Publish, store.ErrUnknownOutcome)
}
