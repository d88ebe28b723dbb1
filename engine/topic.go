package engine

import (
	"context"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
)

// Topic names a kind of event, and fixes the Go type of its data.
//
// Data is encoded like the documents of the store's database, with its registry and BSON options.
// Publishing fails, and names the field, if a handler would get another value: for a private field
// that is set, a number that would be rounded, a type that cannot be decoded, or a cycle. The tag
// bson:"-" omits a field. A time keeps its instant to the millisecond, and a protobuf message
// arrives equal.
//
// In an any, a map or a struct arrives as a map[string]any, and a slice as a []any. A value there
// that needs its type to give the same JSON, such as a UUID, is refused. Data that is declared as a
// bson.D, bson.M or bson.A has BSON's types throughout.
type Topic[T any] struct {
	name string
}

// NewTopic returns the topic with the name. Topics with the same name are the same topic.
func NewTopic[T any](name string) Topic[T] { return Topic[T]{name} }

// Name returns the topic's name.
func (t Topic[T]) Name() string { return t.name }

func (t Topic[T]) validate() error {
	if strings.TrimSpace(t.name) == "" {
		return &ConfigurationError{"topic", t.name, "a name that is not blank; make topics with NewTopic"}
	}
	return nil
}

// Event is the argument of a [Handler].
type Event[T any] struct {
	// ID is the same in every attempt and every replica: use it as an idempotency key.
	ID        string
	Topic     string
	Data      T
	Headers   map[string]string
	CreatedAt time.Time // by the publisher's clock
	// OrderingKey is PublishOptions.OrderingKey.
	OrderingKey string `json:",omitempty" bson:",omitempty"`
	// Attempt counts from 1. It stays the same after a snooze, or a cancellation by Close.
	Attempt       int
	DeliveryID    string
	ConsumerGroup string
	// Lineage is opaque input to ConsumerGroups. It is empty unless the group has replaced another.
	// The guards do not need it if they get the handler's context.
	Lineage string `json:"-" bson:"-"`
}

// ConsumerGroups returns ConsumerGroup, followed by the groups that it has replaced (see
// SubscribeOptions.Replaces) and that may handle this event too, newest first. A handler that
// deduplicates by group must check and record the event under each. The guards do that.
//
// If you extend ConsumerGroup, for example to "billing/email" for a second guard, the other names
// are extended in the same way.
func (e Event[T]) ConsumerGroups() []string {
	return lineage.Names(e.ConsumerGroup, lineage.Decode(e.Lineage))
}

// Handler processes one event. An error, a panic or runtime.Goexit fails the attempt, and the next
// one follows after the retry delay; see also [Permanent], [RetryAfter] and [Snooze].
//
// ctx is cancelled with the cause [ErrLeaseLost] before another worker can take the event over,
// with [ErrHandlerTimeout] after SubscribeOptions.Timeout, and with [ErrClosed] when the context of
// [Engine.Close] is done.
type Handler[T any] func(ctx context.Context, event Event[T]) error
