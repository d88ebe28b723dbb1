package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Topic names a kind of event and the Go type of its data. Any type that BSON can hold will do.
type Topic[T any] struct {
	name string
}

// NewTopic returns the topic with the name. Two topics with one name are the same topic.
func NewTopic[T any](name string) Topic[T] { return Topic[T]{name} }

// Name returns the topic's name.
func (t Topic[T]) Name() string { return t.name }

// Event is what a handler gets.
type Event[T any] struct {
	// ID is the same in every attempt and every replica: use it as idempotency key.
	ID        string
	Topic     string
	Data      T
	Headers   map[string]string
	CreatedAt time.Time // the publisher's clock
	// Attempt counts from 1.
	Attempt       int
	DeliveryID    string
	ConsumerGroup string
}

// Handler does the work for one event. An error, a panic, or a runtime.Goexit makes the attempt
// fail, and the next is made after the retry delay; see also [Permanent] and [RetryAfter]. When ctx
// is done the lease is lost, or the engine gives up closing; context.Cause tells which.
type Handler[T any] func(ctx context.Context, event Event[T]) error

// PublishOptions configures one publication.
type PublishOptions struct {
	Headers map[string]string
	// Key makes the publication idempotent. While the topic has an event with this key (see
	// Options.EventRetention), publishing again stores nothing and returns the same ID, even if the
	// data differs. Never reuse a key for another event. Default: none.
	Key string
}

// Publish stores an event and returns its ID. When it returns without an error the event is
// durable, and every group that is subscribed gets it.
//
// If the outcome of the write is unknown (a lost connection), Publish sends the same event again
// under the same ID, which cannot store it twice. If it still fails, the event may or may not be
// stored, and publishing again makes a second event with another ID, unless it has a
// PublishOptions.Key.
func (t Topic[T]) Publish(ctx context.Context, e *Engine, data T, options ...PublishOptions) (id string, err error) {
	if err := checkTopic(t.name); err != nil {
		return "", err
	}
	encoded, err := t.encode(data)
	if err != nil {
		return "", err
	}
	headers, key := map[string]string{}, ""
	for _, option := range options {
		maps.Copy(headers, option.Headers)
		key = cmp.Or(option.Key, key)
	}
	ctx, span := e.publishSpan(ctx, t.name, headers)
	e.host.Enter(func() {
		if key == "" {
			id, err = e.publish(ctx, t.name, encoded, headers)
			return
		}
		var ids []string
		if ids, err = e.publishAll(ctx, t.name, []newEvent{{encoded, headers, key}}); err == nil {
			id = ids[0]
		}
	})
	endSpan(span, errorText(err))
	if e.observer != nil {
		e.observer.Published(observe.Publication{Event: id, Topic: t.name, InTransaction: e.inTransaction(ctx)}, err)
	}
	return id, err
}

// largestData is 16 KiB less than the largest document (MongoDB manual, "MongoDB Limits and
// Thresholds"): headers need room, and so do the marks that an event gets later. One that has none
// would hold up its topic.
const largestData = 16<<20 - 16<<10

func (t Topic[T]) encode(data T) (bson.RawValue, error) {
	if any(data) == nil { // which the driver refuses
		return bson.RawValue{Type: bson.TypeNull}, nil
	}
	kind, bytes, err := bson.MarshalValue(data)
	if err != nil {
		return bson.RawValue{}, fmt.Errorf("fencepost: topic %s: data cannot be stored as BSON: %w", t.name, err)
	}
	if len(bytes) > largestData {
		return bson.RawValue{}, &ConfigurationError{"data", len(bytes), fmt.Sprintf("at most %d bytes of BSON; store more elsewhere, and publish where it is", largestData)}
	}
	return bson.RawValue{Type: kind, Value: bytes}, nil
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Subscribe makes the engine call the handler for the events of the topic. One process subscribes
// to a topic once.
//
// The first Subscribe of a group fixes the position and the policy of all its replicas; a replica
// with another policy gets a *ConfigurationError.
func (t Topic[T]) Subscribe(ctx context.Context, e *Engine, options SubscribeOptions, handler Handler[T]) (subscription *Subscription, err error) {
	if err := checkTopic(t.name); err != nil {
		return nil, err
	}
	if handler == nil {
		return nil, &ConfigurationError{"handler", nil, "a function"}
	}
	if e.inTransaction(ctx) {
		return nil, &ConfigurationError{"ctx", "that of a transaction", "a context without one: a subscription outlives it"}
	}
	options, err = options.withDefaults(e.options.Workers)
	if err != nil {
		return nil, err
	}
	deliver := func(ctx context.Context, stored eventDocument, attempt attemptDocument) error {
		event, err := decode[T](e.options.ConsumerGroup, stored, attempt)
		if err != nil {
			return err
		}
		return e.handle(ctx, observe.Attempt{
			Event: event.ID, Topic: event.Topic, Group: event.ConsumerGroup, Delivery: event.DeliveryID, Number: event.Attempt,
		}, func(ctx context.Context) error { return handler(ctx, event) })
	}
	e.host.Enter(func() { subscription, err = e.subscribe(ctx, t.name, options, deliver) })
	if err == nil && e.observer != nil {
		told := subscription.Options()
		e.observer.Subscribed(observe.Subscription{
			Group: e.options.ConsumerGroup, Topic: t.name, Concurrency: told.MaxConcurrency, MaxRetries: told.MaxRetries, RetryDelay: told.RetryDelay,
			Latest: options.OffsetReset == Latest,
		})
	}
	return subscription, err
}

// handle calls a handler, in the sight of the host if it wants to see that.
func (e *Engine) handle(ctx context.Context, attempt observe.Attempt, handler func(context.Context) error) error {
	if e.observer == nil {
		return handler(ctx)
	}
	return e.observer.Handle(ctx, attempt, handler)
}

// deliverFunc is a handler whose type parameter is hidden.
type deliverFunc func(context.Context, eventDocument, attemptDocument) error

func decode[T any](group string, stored eventDocument, attempt attemptDocument) (event Event[T], err error) {
	event = Event[T]{
		ID:            stored.ID,
		Topic:         stored.Topic,
		CreatedAt:     stored.CreatedAt.Time(),
		Attempt:       int(attempt.number),
		DeliveryID:    attempt.deliveryID,
		ConsumerGroup: group,
	}
	if len(stored.Headers) > 0 {
		event.Headers = make(map[string]string, len(stored.Headers))
		for _, header := range stored.Headers {
			event.Headers[header.Key], _ = header.Value.(string)
		}
	}
	if stored.Data == nil { // null or absent: a nil pointer, map or slice was published
		return event, nil
	}
	kind, bytes, err := bson.MarshalValue(stored.Data)
	if err == nil {
		err = bson.RawValue{Type: kind, Value: bytes}.Unmarshal(&event.Data)
	}
	if err != nil {
		return event, fmt.Errorf("fencepost: topic %s: event %s does not fit %T: %w", stored.Topic, stored.ID, event.Data, err)
	}
	return event, nil
}

func checkTopic(name string) error {
	if strings.TrimSpace(name) == "" {
		return &ConfigurationError{"topic", name, "a name that is not blank; make topics with NewTopic"}
	}
	return nil
}
