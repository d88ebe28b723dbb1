package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/internal/publisher"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// PublishOptions configures one publication.
type PublishOptions struct {
	// Headers are passed to handlers as Event.Headers.
	Headers map[string]string
	// Key makes the publication idempotent. While the topic has an event with this key (see
	// Options.EventRetention), publishing again stores nothing and returns the same ID. If the data
	// differs, it also returns a [*KeyReusedError]. Only the data is compared, whatever the order
	// of its maps, so leave out of it what changes with each try, such as the current time. The
	// same holds in a transaction. A group that keeps its history longer than events does not
	// handle the key again while it has that history. Key is unrelated to OrderingKey.
	// Default: none.
	Key string
	// Delay makes handlers start no earlier than this long after the event is stored, by the
	// database's clock. Its retention counts from then. In an ordered topic the event keeps its
	// position, so later ones wait with it. Consumers of Pulse ignore the delay.
	// Default, and if negative: none. At most 100 years.
	Delay time.Duration
	// OrderingKey names what the event is about, such as a customer. A group with
	// SubscribeOptions.OrderByKey handles the events of one key in order. Other groups ignore it.
	// Default: none. At most 1,000 bytes of UTF-8.
	OrderingKey string
}

// Publish stores an event and returns its ID. After a nil error the event is durable, and every
// subscribed group gets it. If ctx belongs to a transaction of the store's client, the event is
// stored if and only if that commits.
//
// If the outcome of the write is unknown, as after a lost connection or ten seconds of silence,
// Publish resends the event under the same ID, which cannot store it twice. If three tries fail,
// which takes at most about three minutes, the event may or may not be stored. Publishing again
// then creates a second event, unless it has a PublishOptions.Key. Every error after which an event
// may be stored wraps store.ErrUnknownOutcome.
//
// A stored event is delivered even if Publish has failed or its process has died. If the write was
// slow and its notification is lost too, that takes up to three minutes and a poll, and the write
// must have taken less than two. See "Late events" in docs/engine/timing.md.
func (t Topic[T]) Publish(ctx context.Context, e *Engine, data T, options ...PublishOptions) (id string, err error) {
	if err := t.validate(); err != nil {
		return "", err
	}
	merged := PublishOptions{Headers: map[string]string{}}
	for _, option := range options {
		maps.Copy(merged.Headers, option.Headers)
		merged.Key, merged.Delay = cmp.Or(option.Key, merged.Key), cmp.Or(option.Delay, merged.Delay)
		merged.OrderingKey = cmp.Or(option.OrderingKey, merged.OrderingKey)
	}
	ctx, span := e.process.Telemetry.StartPublish(ctx, t.name, merged.Headers)
	defer func() { endSpan(span, err) }()
	message, err := encode(e, t.name, data, merged)
	if err != nil {
		return "", err
	}
	if message.Key != "" {
		ids, err := t.store(ctx, e, []publisher.Message{message})
		if len(ids) == 0 {
			return "", err
		}
		return ids[0], err
	}
	e.process.Host.Enter(func() { id, err = e.publisher.Publish(ctx, t.name, message) })
	e.observePublication(ctx, t.name, id, err)
	return id, err
}

// Message is one event of [Topic.PublishAll].
type Message[T any] struct {
	Data        T
	Headers     map[string]string
	Key         string        // see PublishOptions.Key
	Delay       time.Duration // see PublishOptions.Delay
	OrderingKey string        // see PublishOptions.OrderingKey
}

// PublishAll stores many events, with one command per thousand, and returns their IDs in the order
// of the messages. An ordered topic delivers them in that order, unless one command takes longer
// than five seconds: then its first events can come last.
//
// It is not atomic, unless ctx belongs to a transaction. With an error it returns the IDs of the
// leading messages that are certainly stored. Each of the others may or may not be. Like Publish,
// it resends events while the outcome of a write is unknown.
//
// A reused key does not stop the other messages. Its message gets the ID of the key's event, and
// the [*KeyReusedError] lists it.
func (t Topic[T]) PublishAll(ctx context.Context, e *Engine, messages []Message[T]) (ids []string, err error) {
	if err := t.validate(); err != nil {
		return nil, err
	}
	traceHeaders := map[string]string{}
	ctx, span := e.process.Telemetry.StartPublish(ctx, t.name, traceHeaders)
	defer func() { endSpan(span, err) }()
	encoded := make([]publisher.Message, len(messages))
	for i, message := range messages {
		headers := map[string]string{}
		maps.Copy(headers, message.Headers)
		maps.Copy(headers, traceHeaders) // replaces those of a forwarded event, as Publish does
		encoded[i], err = encode(e, t.name, message.Data, PublishOptions{headers, message.Key, message.Delay, message.OrderingKey})
		if err != nil {
			return nil, fmt.Errorf("%w (message %d of %d)", err, i+1, len(messages))
		}
	}
	return t.store(ctx, e, encoded)
}

// store is PublishAll for encoded messages.
func (t Topic[T]) store(ctx context.Context, e *Engine, messages []publisher.Message) (ids []string, err error) {
	var result publisher.Result
	e.process.Host.Enter(func() { result, err = e.publisher.PublishAll(ctx, t.name, messages) })
	// The call has failed if any batch has, so the observer sees the error first.
	for range messages[len(result.IDs):] {
		e.observePublication(ctx, t.name, "", err)
	}
	outcomes := make([]error, len(result.IDs))
	if len(result.Reused) > 0 {
		reused := &KeyReusedError{Topic: t.name, Key: messages[result.Reused[0]].Key, Messages: result.Reused}
		for _, i := range result.Reused {
			outcomes[i] = reused
		}
		err = errors.Join(err, reused)
	}
	for i, id := range result.IDs {
		e.observePublication(ctx, t.name, id, outcomes[i])
	}
	return result.IDs, err
}

// A MongoDB document has at most 16 MiB. An event needs room for the fields that discovery adds
// later. Without that room it could not be restamped, and would block its topic.
const (
	maxDataSize  = 16<<20 - 16<<10
	maxEventSize = 16<<20 - 8<<10 // of data, headers and topic together
)

// maxOrderingKey bounds a key, which is part of two indexes.
const maxOrderingKey = 1000

func validateOrderingKey(key string) error {
	if len(key) > maxOrderingKey || !utf8.ValidString(key) {
		return &ConfigurationError{"OrderingKey", fmt.Sprintf("%.40s", key), "at most 1000 bytes of UTF-8"}
	}
	return nil
}

// encode also checks the size of the event.
func encode[T any](e *Engine, topic string, data T, options PublishOptions) (publisher.Message, error) {
	if options.Delay > century {
		return publisher.Message{}, &ConfigurationError{"Delay", options.Delay, "at most 100 years"}
	}
	if err := validateOrderingKey(options.OrderingKey); err != nil {
		return publisher.Message{}, err
	}
	encoded, format, err := payload.Encode(e.codec, data)
	if err != nil {
		return publisher.Message{}, fmt.Errorf("fencepost: topic %s: data cannot be stored as BSON: %w", topic, err)
	}
	message := publisher.Message{
		Data: encoded, Format: format, Headers: options.Headers, Key: options.Key, Delay: roundDelay(options.Delay),
		OrderingKey: options.OrderingKey, Size: len(topic) + len(options.OrderingKey) + len(encoded.Value) + format.Size(),
	}
	if options.Key != "" {
		message.Repeats = func(stored any, storedFormat payload.Format) bool {
			return payload.Same[T](e.codec, encoded, format, stored, storedFormat)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(options.Headers)) {
		message.Size += len(name) + len(options.Headers[name]) + 7 // type, length and two terminators
	}
	const advice = "at most %d bytes of BSON; store large content elsewhere, and publish a reference"
	switch {
	case len(encoded.Value) > maxDataSize:
		return message, &ConfigurationError{"data", len(encoded.Value), fmt.Sprintf(advice, maxDataSize)}
	case message.Size > maxEventSize:
		return message, &ConfigurationError{"data, headers and topic", message.Size, fmt.Sprintf(advice, maxEventSize)}
	}
	return message, nil
}

// observePublication reports the caller's result to the simulation's observer.
func (e *Engine) observePublication(ctx context.Context, topic, id string, err error) {
	if e.observer != nil {
		e.observer.Published(observe.Publication{Event: id, Topic: topic, InTransaction: e.process.InTransaction(ctx)}, err)
	}
}

func endSpan(span trace.Span, err error) {
	var message string
	if err != nil {
		message = err.Error()
	}
	telemetry.EndSpan(span, message)
}
