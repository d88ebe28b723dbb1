package mongoclaims_test

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
)

// This example needs a MongoDB server, so it is not run.
func ExampleInit() {
	ctx := context.Background()
	var database *mongo.Database // from your client
	guard, err := mongoclaims.Init(ctx, database, "billing", idempotency.Config{})
	if err != nil {
		panic(err)
	}
	defer func() { _ = guard.Shutdown(ctx) }()
	// Pass the guard to an adapter: once, httpidem, grpcidem or engineidem.
}
