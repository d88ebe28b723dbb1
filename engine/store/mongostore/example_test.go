package mongostore_test

import (
	"context"
	"os"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func ExampleNew() {
	ctx := context.Background()
	client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))
	if err != nil {
		panic(err)
	}
	defer client.Disconnect(ctx)

	eng, err := engine.Open(ctx, engine.Options{
		Store: mongostore.New(client.Database("shop")), ConsumerGroup: "billing",
	})
	if err != nil {
		panic(err)
	}
	defer eng.Close(ctx)
}
