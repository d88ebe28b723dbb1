package publisher

// A key that comes again is a duplicate only if it has the same data. The comparison reads the
// stored event, so it also covers the events of publishers that would store no digest.

import (
	"context"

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
	return payload.Format{
		Encoding: payload.Encoding(event.Encoding), Registry: event.Registry, Uncoded: event.Uncoded, Codecs: event.Codecs,
		Protobuf: event.Protobuf, Omitted: event.Omitted,
	}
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
