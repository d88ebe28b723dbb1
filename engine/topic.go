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
// A time arrives in UTC, to the millisecond, and a json.Number in its shortest form. A protobuf
// message that is declared with its type arrives equal, with its oneofs and unknown fields.
//
// Publishing fails, and names the field, if a handler would get another value. Omit such a field
// with the tag bson:"-", convert it, or register a codec. These are refused:
//
//   - a private field that is set, as in a big.Int or a netip.Addr, since BSON calls neither
//     MarshalText nor MarshalJSON;
//   - a number that would be rounded, or a uint64 above math.MaxInt64;
//   - a type that cannot be decoded, a cycle, and data over 16 MiB less 16 KiB.
//
// A value in an any arrives with a generic type: map[string]any, []any, int32 or int64, time.Time
// or []byte. A struct becomes a map with its bson names, or else its field names in lowercase. It
// is refused if a field without a bson name has a json tag that gives another name or asks for a
// string, unless the client sets UseJSONStructTags. So is a value that needs its type to give the
// same JSON, such as a UUID, a json.RawMessage or a net.IP, unless it has a codec, and a protobuf
// message that BSON cannot store whole. Data has BSON's types throughout if it is declared as a
// bson.D, bson.M or bson.A, or if the client sets DefaultDocumentM.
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
