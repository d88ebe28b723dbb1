package operate_test

import (
	"context"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func ExampleClient_RetryAll() {
	var database *mongo.Database // the engine's

	client, err := operate.New(operate.Options{Store: mongostore.New(database)})
	if err != nil {
		panic(err)
	}
	filter := operate.Filter{Scope: operate.Scope{Group: "billing"}, ErrorContains: "503"}
	request := operate.Request{By: "oncall", Reason: "provider is back"}
	result, err := client.RetryAll(context.Background(), filter, request)
	if err != nil {
		panic(err)
	}
	fmt.Println("retried", result.Changed)
}
