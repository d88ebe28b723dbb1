package engine_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestTheREADMEShowsTestedLines(t *testing.T) {
	source, err := os.ReadFile("readme_test.go")
	if err != nil {
		t.Fatal(err)
	}
	documented.BlockWith(t, "../README.md", "orders.Subscribe").ExpectIn(t, string(source))
}

func TestTheLinesOfTheREADMEDeliverAnOrder(t *testing.T) {
	type Order struct{ Number int }
	database, stop := demoDatabase()
	defer stop()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	charged := make(chan engine.Event[Order], 1)
	charge := func(ctx context.Context, key string, order Order) error {
		select {
		case charged <- engine.Event[Order]{ID: key, Data: order}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	orders := engine.NewTopic[Order]("order.created")
	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
	check(err)
	defer eng.Close(ctx)
	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, e engine.Event[Order]) error {
		return charge(ctx, e.ID, e.Data) // an error is retried, with the same e.ID
	})
	check(err)
	id, err := orders.Publish(ctx, eng, Order{Number: 1}, engine.PublishOptions{Key: "order-1"}) // safe to repeat
	check(err)

	select {
	case got := <-charged:
		if got.ID != id || got.Data.Number != 1 {
			t.Errorf("charged order %d with the key %q, want order 1 with the key %q", got.Data.Number, got.ID, id)
		}
	case <-ctx.Done():
		t.Error("got no charge within a minute, want one")
	}
}
