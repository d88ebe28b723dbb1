package engine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A publication key determines the event's ID, so the _id index deduplicates. A unique index on the
// key would not do: earlier releases refuse to open beside one.
//
// A publisher that finds its event stored cannot tell whether the stamp became visible in time, and
// a new stamp could deliver an old event again. So keyed events are marked like those of
// transactions, and discovery checks their stamps.

// eventID returns a new ID, or the UUIDv8 of a key. Its first byte is zero because a round of
// reconciliation stops at the current UUIDv7. This is a stored format: it must not change.
func (e *Engine) eventID(topic, key string) string {
	if key == "" {
		return e.host.NewID()
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%d:%s%s", len(topic), topic, key))
	id[0], id[6], id[8] = 0, id[6]&0x0f|0x80, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

// withoutStored drops the upserts of events that exist: a duplicate key would abort the caller's
// transaction. A concurrent publication is a write conflict, which the caller retries.
func (e *Engine) withoutStored(ctx context.Context, upserts []store.Statement, events bson.D) ([]store.Statement, error) {
	reply, err := e.run(ctx, store.Command{
		Point: protocol.PublishStamps, Kind: store.Find, Collection: e.collections.events,
		Filter: events, Projection: byID,
	})
	stored := map[string]bool{} // looked up only
	for _, event := range reply.Documents {
		stored[document.Text(event, "_id")] = true
	}
	return slices.DeleteFunc(upserts, func(upsert store.Statement) bool {
		return stored[document.Text(upsert.Filter, "_id")]
	}), err
}
