package scenarios

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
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

// datingEvents makes a publisher give its events a TTL, as Pulse does.
type datingEvents struct{ store.Store }

func (d datingEvents) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.Publish {
		c.Update = withTTL(c.Update)
		c.Statements = slices.Clone(c.Statements)
		for i := range c.Statements {
			c.Statements[i].Update = withTTL(c.Statements[i].Update)
		}
	}
	return d.Store.Run(ctx, c)
}

func (d datingEvents) InTransaction(ctx context.Context) bool { return inTransaction(ctx, d.Store) }

// withTTL turns the retention in an event's upsert into a TTL.
func withTTL(update bson.D) (changed bson.D) {
	for _, field := range update {
		switch field.Key {
		case "expireUnfinished":
			continue
		case "keptUntil":
			field.Key = "expiresAt"
		case "$setOnInsert", "$set":
			field.Value = withTTL(field.Value.(bson.D))
		}
		changed = append(changed, field)
	}
	return changed
}

// datingHistory makes a replica give an ended delivery and its attempts a TTL, as Pulse does.
type datingHistory struct {
	store.Store
	retention time.Duration
	report    func(error)
}

func (d datingHistory) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := d.Store.Run(ctx, c)
	if c.Point != protocol.DeliveryFail && c.Point != protocol.DeliverySucceed || reply.Document == nil {
		return reply, err
	}
	ended, _ := document.Get(reply.Document, "endedAt").(bson.DateTime)
	date := func(collection, key string) error {
		_, err := d.Store.Run(ctx, store.Command{
			Point: protocol.PulseDate, Kind: store.Update, Collection: collection, Multi: true,
			Filter: bson.D{
				{Key: key, Value: document.Get(reply.Document, "_id")},
				{Key: "endedAt", Value: bson.D{{Key: "$lte", Value: ended}}},
				{Key: "retriedAfter", Value: bson.D{{Key: "$not", Value: bson.D{{Key: "$gte", Value: document.Get(reply.Document, "finalAttempt")}}}}},
				{Key: "expiresAt", Value: bson.D{{Key: "$in", Value: bson.A{nil, bson.DateTime(protocol.Never)}}}},
			},
			Update: bson.D{{Key: "$set", Value: bson.D{{Key: "expiresAt", Value: bson.NewDateTimeFromTime(ended.Time().Add(d.retention))}}}},
		})
		if err != nil {
			d.report(fmt.Errorf("%s: %w", protocol.PulseDate, err))
		}
		return err
	}
	if date(strings.TrimSuffix(c.Collection, "deliveries")+"history", "deliveryId") == nil {
		_ = date(c.Collection, "_id") // otherwise the collector deals with it
	}
	return reply, err
}
