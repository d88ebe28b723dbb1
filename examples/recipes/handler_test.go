package recipes

import (
	"context"
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/mongotest"
)

func TestAHandlerRunsWithoutMongoDB(t *testing.T) {
	ctx := t.Context()
	client, err := mongo.Connect(options.Client().ApplyURI(mongotest.Start(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Disconnect(ctx)
	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(client.Database("shop")), ConsumerGroup: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	defer eng.Close(ctx)

	charged := make(chan Order, 1)
	charge := func(_ context.Context, _ string, order Order) error {
		charged <- order
		return nil
	}
	order := Order{1, "ada"}
	if err := errors.Join(chargeOnce(ctx, eng, charge), place(ctx, eng, order)); err != nil {
		t.Fatal(err)
	}
	if got := <-charged; got != order {
		t.Errorf("charged %v, want %v", got, order)
	}
}
