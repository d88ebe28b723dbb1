package mongotest_test

import (
	"context"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/mongotest"
)

func ExampleStart() {
	var t *testing.T // your test's parameter

	client, err := mongo.Connect(options.Client().ApplyURI(mongotest.Start(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Disconnect(context.Background())

	orders := client.Database("shop").Collection("orders")
	if _, err := orders.InsertOne(t.Context(), bson.M{"total": 42}); err != nil {
		t.Fatal(err)
	}
}

func ExampleOptions_Start() {
	var t *testing.T // your test's parameter

	uri := mongotest.Options{Faults: "lose-reply command=insert collection=orders"}.Start(t)
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Disconnect(context.Background())

	// The reply is lost, the driver retries, and the order is stored once.
	orders := client.Database("shop").Collection("orders")
	if _, err := orders.InsertOne(t.Context(), bson.M{"total": 42}); err != nil {
		t.Fatal(err)
	}
}
