package publisher

// A key that comes again is a duplicate only if it has the same data. The comparison reads the
// stored event, so it also covers the events of publishers that would store no digest.

import (
	"bytes"
	"cmp"
	"context"
	"reflect"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/payload"
)

// knownKeys has the data of keyed events, by ID.
type knownKeys map[string]encoded

type encoded struct {
	data   any
	format payload.Format
}

// FormatOf returns how the data of a stored event was encoded.
func FormatOf(event lifecycle.Event) payload.Format {
	return payload.Format{Encoding: payload.Encoding(event.Encoding), Registry: event.Registry, Uncoded: event.Uncoded, Codecs: event.Codecs}
}

// readKeys returns those of the keyed events that are stored.
func (p *Publisher) readKeys(ctx context.Context, ids []string, asOf bson.Timestamp) (knownKeys, error) {
	known := knownKeys{}
	if len(ids) == 0 {
		return known, nil
	}
	reply, err := p.Run(ctx, p.Commands.PublishedData(ids, asOf))
	for _, event := range lifecycle.DecodeEvents(reply.Documents) {
		known[event.ID] = encoded{event.Data, FormatOf(event)}
	}
	return known, err
}

func (k knownKeys) has(id string) bool {
	_, ok := k[id]
	return ok
}

// conflicts reports whether the event of the message's key has other data. The first message of a
// new key is that event, so call it in the order of the batch.
func (k knownKeys) conflicts(id string, message Message) bool {
	if first, ok := k[id]; ok {
		return !message.Repeats(first.data, first.format)
	}
	if message.Key != "" {
		k[id] = encoded{message.Data, message.Format}
	}
	return false
}

// Repeats returns Message.Repeats for a message whose data is a T.
func Repeats[T any](codec payload.Codec, message Message) func(any, payload.Format) bool {
	return func(data any, format payload.Format) bool {
		if sameBSON(data, message.Data) {
			return true
		}
		stored, err := payload.Decode[T](codec, data, format)
		if err != nil {
			return false
		}
		// The event may be from before a change of its type or its encoding.
		if again, _, err := payload.Encode(codec, stored); err == nil && sameBSON(again, message.Data) {
			return true
		}
		// A codec that encrypts never writes the same bytes twice.
		sent, err := payload.Decode[T](codec, message.Data, message.Format)
		return err == nil && reflect.DeepEqual(stored, sent)
	}
}

// sameBSON compares two values, whatever the order of their documents' fields.
func sameBSON(a, b any) bool {
	first, firstErr := bson.Marshal(bson.D{{Key: "data", Value: a}})
	second, secondErr := bson.Marshal(bson.D{{Key: "data", Value: b}})
	return firstErr == nil && secondErr == nil && sameFields(first, second)
}

// sameFields compares two documents, or two arrays, whose names are their indexes.
func sameFields(a, b bson.Raw) bool {
	return bytes.Equal(a, b) || slices.EqualFunc(sortedFields(a), sortedFields(b), func(a, b bson.RawElement) bool {
		first, second := a.Value(), b.Value()
		switch {
		case a.Key() != b.Key():
			return false
		case first.Type != second.Type:
			return sameNumber(first, second)
		case first.Type == bson.TypeEmbeddedDocument || first.Type == bson.TypeArray:
			return sameFields(first.Value, second.Value)
		}
		return first.Equal(second)
	})
}

// sameNumber compares numbers of different types. In an any, the type of a number changes on a way
// through JSON.
func sameNumber(a, b bson.RawValue) bool {
	first, isNumber := a.AsFloat64OK()
	second, isOther := b.AsFloat64OK()
	return isNumber && isOther && first == second && a.AsInt64() == b.AsInt64()
}

func sortedFields(document bson.Raw) []bson.RawElement {
	fields, _ := document.Elements() // it was just encoded
	slices.SortStableFunc(fields, func(a, b bson.RawElement) int { return cmp.Compare(a.Key(), b.Key()) })
	return fields
}
