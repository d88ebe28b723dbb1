package engine_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

type order struct {
	Number int
	Cents  int
}

// demoDatabase connects the official driver to an in-memory MongoDB model.
func demoDatabase() (database *mongo.Database, stop func()) {
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{})})
	client, err := mongo.Connect(options.Client().SetDialer(server.Dialer()))
	if err != nil {
		panic(err)
	}
	return client.Database("shop"), func() {
		_ = client.Disconnect(context.Background())
		server.Close()
	}
}

// A program publishes an order, and handles it. The handler fails the first time, and gets the
// event again.
func Example() {
	database, stop := demoDatabase()
	defer stop()
	ctx := context.Background()
	orders := engine.NewTopic[order]("order.created")

	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
	if err != nil {
		panic(err)
	}
	done := make(chan struct{})
	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{RetryDelay: time.Millisecond},
		func(_ context.Context, event engine.Event[order]) error {
			fmt.Printf("attempt %d to charge %d cents for order %d\n", event.Attempt, event.Data.Cents, event.Data.Number)
			if event.Attempt == 1 {
				return errors.New("the bank is unavailable")
			}
			close(done)
			return nil
		})
	if err != nil {
		panic(err)
	}
	if _, err := orders.Publish(ctx, eng, order{Number: 1, Cents: 250}); err != nil {
		panic(err)
	}
	<-done
	if err := eng.Close(ctx); err != nil {
		panic(err)
	}
	// Output:
	// attempt 1 to charge 250 cents for order 1
	// attempt 2 to charge 250 cents for order 1
}

// History lists an event's attempts, with their workers and outcomes.
func ExampleEngine_History() {
	database, stop := demoDatabase()
	defer stop()
	ctx := context.Background()
	orders := engine.NewTopic[order]("order.created")
	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
	if err != nil {
		panic(err)
	}
	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: engine.NoRetries},
		func(context.Context, engine.Event[order]) error { return errors.New("declined") })
	if err != nil {
		panic(err)
	}
	id, err := orders.Publish(ctx, eng, order{Number: 1})
	if err != nil {
		panic(err)
	}
	for ended := false; !ended; {
		page, err := eng.History(ctx, engine.HistoryQuery{EventID: id, Status: engine.AttemptError})
		if err != nil {
			panic(err)
		}
		for _, attempt := range page.Attempts {
			fmt.Printf("attempt %d: %s, %s: %s\n", attempt.Number, attempt.Status, attempt.Error.Code, attempt.Error.Message)
			ended = true
		}
	}
	if err := eng.Close(ctx); err != nil {
		panic(err)
	}
	// Output:
	// attempt 1: error, handler_error: declined
}

// An invalid option is refused with its name, its value and what it must be.
func ExampleConfigurationError() {
	database, stop := demoDatabase()
	defer stop()
	_, err := engine.Open(context.Background(), engine.Options{
		Store: mongostore.New(database), ConsumerGroup: "billing", LockTimeout: time.Millisecond,
	})
	var invalid *engine.ConfigurationError
	fmt.Println(errors.As(err, &invalid), invalid)
	// Output:
	// true fencepost: Options.LockTimeout is 1ms; it must be 30ms to 24h0m0s
}

// demoEngine opens an engine on a demoDatabase.
func demoEngine() (eng *engine.Engine, stop func()) {
	database, disconnect := demoDatabase()
	eng, err := engine.Open(context.Background(), engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
	if err != nil {
		panic(err)
	}
	return eng, func() {
		_ = eng.Close(context.Background())
		disconnect()
	}
}

// With a key, a publication can be repeated after an error without creating a second event.
func ExampleTopic_Publish() {
	eng, stop := demoEngine()
	defer stop()
	ctx, orders := context.Background(), engine.NewTopic[order]("order.created")

	first, err := orders.Publish(ctx, eng, order{Number: 1}, engine.PublishOptions{Key: "order-1"})
	if err != nil {
		panic(err)
	}
	second, err := orders.Publish(ctx, eng, order{Number: 1}, engine.PublishOptions{Key: "order-1"})
	fmt.Println(first == second, err)
	// Output:
	// true <nil>
}

// A group that starts at Earliest also gets the events from before it subscribed, in order.
func ExampleTopic_Subscribe() {
	eng, stop := demoEngine()
	defer stop()
	ctx, orders := context.Background(), engine.NewTopic[order]("order.created")
	_, err := orders.PublishAll(ctx, eng, []engine.Message[order]{{Data: order{Number: 1}}, {Data: order{Number: 2}}})
	if err != nil {
		panic(err)
	}

	handled := make(chan int, 2)
	subscription, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
		func(_ context.Context, event engine.Event[order]) error {
			handled <- event.Data.Number
			return nil
		})
	if err != nil {
		panic(err)
	}
	defer subscription.Unsubscribe()
	fmt.Println(<-handled, <-handled)
	// Output:
	// 1 2
}

// A permanent failure is not retried, so the ordered topic goes on with its next event.
func ExamplePermanent() {
	eng, stop := demoEngine()
	defer stop()
	ctx, orders := context.Background(), engine.NewTopic[order]("order.created")

	done := make(chan struct{})
	_, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[order]) error {
		fmt.Println("order", event.Data.Number, "attempt", event.Attempt)
		if event.Data.Cents < 0 {
			return engine.Permanent(errors.New("negative amount"))
		}
		close(done)
		return nil
	})
	if err != nil {
		panic(err)
	}
	if _, err := orders.PublishAll(ctx, eng, []engine.Message[order]{{Data: order{1, -5}}, {Data: order{2, 250}}}); err != nil {
		panic(err)
	}
	<-done
	// Output:
	// order 1 attempt 1
	// order 2 attempt 1
}
