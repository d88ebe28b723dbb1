package enginemongo_test

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
)

// The event's marker and the invoice commit in one transaction. This example needs a MongoDB
// replica set, so it is not run.
func ExampleHandler() {
	type Order struct{ Number string }
	var (
		database *mongo.Database // from your client
		eng      *engine.Engine
	)
	ctx := context.Background()
	guard, err := enginemongo.Init(ctx, database, enginemongo.Options{})
	if err != nil {
		panic(err)
	}
	handler := enginemongo.Handler(guard, func(ctx context.Context, order engine.Event[Order]) error {
		// Use the handler's ctx: it carries the transaction.
		_, err := database.Collection("invoices").InsertOne(ctx, order.Data)
		return err
	})
	orders := engine.NewTopic[Order]("order.created")
	if _, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handler); err != nil {
		panic(err)
	}
}
