package scenarios

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// pulseLike makes a replica store deliveries as Pulse 4.4.3 does: without the fields that order
// them. It keeps the engine's leases and cursor, since Pulse's own violate invariants.
type pulseLike struct{ store.Store }

func (p pulseLike) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.DeliveryCreate {
		// Only an upsert that inserts lacks a status.
		isNew := bson.D{{Key: "$lte", Value: bson.A{"$status", nil}}}
		var strip bson.D
		for _, field := range []string{"eventSequence", "eventRestamped", "eventLegacy"} {
			strip = append(strip, bson.E{Key: field, Value: bson.D{{Key: "$cond", Value: bson.A{"$new", "$$REMOVE", "$" + field}}}})
		}
		c.Statements = slices.Clone(c.Statements)
		for i := range c.Statements {
			c.Statements[i].Pipeline = slices.Concat(
				[]bson.D{{{Key: "$set", Value: bson.D{{Key: "new", Value: isNew}}}}},
				c.Statements[i].Pipeline,
				[]bson.D{{{Key: "$set", Value: strip}}, {{Key: "$unset", Value: "new"}}},
			)
		}
	}
	return p.Store.Run(ctx, c)
}
