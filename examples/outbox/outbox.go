// Package outbox stores an order and publishes its event in one transaction: either both happen, or
// neither. That usually takes an outbox table of unsent events. Here none is needed, because the
// engine stores its events in the same MongoDB.
//
// Its test runs it through every crash window. It also runs a faulty twin that publishes after the
// commit, and loses events.
package outbox

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
)

// Order is a document of the collection "orders", and the payload of the topic "order.placed".
type Order struct {
	ID    string `bson:"_id"`
	Cents int
}

// Placed is published for every order.
var Placed = engine.NewTopic[Order]("order.placed")

// Place stores the order and publishes its event. The engine's Store must use the same client as
// the database. Publishing with the context from WithTransaction joins the transaction.
//
// Place is idempotent, so a caller may retry after an error.
func Place(ctx context.Context, database *mongo.Database, eng *engine.Engine, order Order) error {
	session, err := database.Client().StartSession()
	if err != nil {
		return err
	}
	defer session.EndSession(ctx)
	_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
		if err := ctx.Err(); err != nil {
			return nil, err // older drivers would retry in a busy loop for two minutes
		}
		orders := database.Collection("orders")
		if count, err := orders.CountDocuments(ctx, bson.D{{Key: "_id", Value: order.ID}}); err != nil || count > 0 {
			return nil, err
		}
		if _, err := orders.InsertOne(ctx, order); err != nil {
			return nil, err
		}
		return Placed.Publish(ctx, eng, order)
	})
	return err
}
