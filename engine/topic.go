package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Topic names a kind of event and the Go type of its data. Data is encoded like the documents of
// the store's database, with its registry and BSON options. Publishing fails if BSON would drop a
// value's content, as that of a big.Int without a codec.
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
	headers, key := map[string]string{}, ""
	for _, option := range options {
		maps.Copy(headers, option.Headers)
		key = cmp.Or(option.Key, key)
	}
	ctx, span := e.publishSpan(ctx, t.name, headers)
	defer func() { endSpan(span, errorText(err)) }()
	event, err := e.newEvent(t.name, data, headers, key)
	if err != nil {
		return "", err
	}
	e.host.Enter(func() {
		if key == "" {
			id, err = e.publish(ctx, t.name, event.data, headers)
			return
		}
		var ids []string
		if ids, err = e.publishAll(ctx, t.name, []newEvent{event}); err == nil {
			id = ids[0]
		}
	})
	if e.observer != nil {
		e.observer.Published(observe.Publication{Event: id, Topic: t.name, InTransaction: e.inTransaction(ctx)}, err)
	}
	return id, err
}

// MongoDB's documents have at most 16 MiB. An event needs room for the fields that discovery adds
// later: one without it could not be restamped, and would block its topic.
const (
	maxDataSize  = 16<<20 - 16<<10
	maxEventSize = 16<<20 - 8<<10 // of data, headers and topic together
)

// newEvent encodes the data, and checks the size of the event.
func (e *Engine) newEvent(topic string, data any, headers map[string]string, key string) (newEvent, error) {
	encoded, err := e.codec.Encode(data)
	if err != nil {
		return newEvent{}, fmt.Errorf("fencepost: topic %s: data cannot be stored as BSON: %w", topic, err)
	}
	event := newEvent{data: encoded, headers: headers, key: key, size: len(topic) + len(encoded.Value)}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		event.size += len(name) + len(headers[name]) + 7 // type, length and two terminators
	}
	const advice = "at most %d bytes of BSON; store large content elsewhere, and publish a reference"
	switch {
	case len(encoded.Value) > maxDataSize:
		return event, &ConfigurationError{"data", len(encoded.Value), fmt.Sprintf(advice, maxDataSize)}
	case event.size > maxEventSize:
		return event, &ConfigurationError{"data, headers and topic", event.size, fmt.Sprintf(advice, maxEventSize)}
	}
	return event, nil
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
		event, err := decode[T](e.codec, e.options.ConsumerGroup, stored, attempt)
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

func decode[T any](codec payload.Codec, group string, stored eventDocument, attempt attemptDocument) (event Event[T], err error) {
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
	if event.Data, err = payload.Decode[T](codec, stored.Data, payload.Encoding(stored.Encoding)); err != nil {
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
