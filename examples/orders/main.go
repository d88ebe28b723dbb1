// Command orders is a complete program on the engine: it publishes orders, charges for each, and
// exits when all are done. With --demo it needs no MongoDB: the real driver talks to the built-in
// model.
//
//	FENCEPOST_MONGODB_URI=mongodb://localhost:27017/shop go run ./examples/orders
//	go run ./examples/orders --demo
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/mongotest"
)

func main() {
	demo := flag.Bool("demo", false, "run on the built-in model of MongoDB")
	count := flag.Int("orders", 5, "how many orders to publish")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Stdout, os.Getenv("FENCEPOST_MONGODB_URI"), *demo, *count); err != nil {
		fmt.Fprintln(os.Stderr, "orders:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, uri string, demo bool, count int) (err error) {
	if count < 1 {
		return fmt.Errorf("--orders must be positive, not %d", count)
	}
	database, disconnect, err := connect(uri, demo)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disconnect()) }()

	charged := newTally(count)
	eng, err := start(ctx, engine.Options{
		Store:   mongostore.New(database),
		OnError: func(err error) { fmt.Fprintln(out, "reported:", err) },
	}, func(_ context.Context, order engine.Event[Order]) error {
		// order.ID is the same on every redelivery, so a payment provider can use it as the
		// idempotency key.
		fmt.Fprintf(out, "charge %d cents for order %d, attempt %d\n", order.Data.Cents, order.Data.Number, order.Attempt)
		charged.add(order.ID)
		return nil
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, eng.Close(context.WithoutCancel(ctx))) }()
	batch := rand.Text() // each run of the program numbers its orders from 1
	for number := 1; number <= count; number++ {
		if err := place(ctx, eng, batch, Order{number, number * 250}); err != nil {
			return err
		}
	}
	return charged.wait(ctx)
}

// place publishes an order. With its key, a call that is repeated after an error or a crash stores
// no second event.
func place(ctx context.Context, eng *engine.Engine, batch string, order Order) error {
	_, err := orders.Publish(ctx, eng, order, engine.PublishOptions{Key: fmt.Sprint(batch, "/", order.Number)})
	return err
}

// tally counts the charged orders. Delivery is at least once, so it ignores duplicates.
type tally struct {
	lock     sync.Mutex
	seen     map[string]bool
	expected int
	complete chan struct{}
}

func newTally(expected int) *tally {
	return &tally{seen: map[string]bool{}, expected: expected, complete: make(chan struct{})}
}

func (t *tally) add(id string) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if t.seen[id] {
		return
	}
	t.seen[id] = true
	if len(t.seen) == t.expected {
		close(t.complete)
	}
}

func (t *tally) wait(ctx context.Context) error {
	select {
	case <-t.complete:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func connect(uri string, demo bool) (*mongo.Database, func() error, error) {
	settings, name, stop := options.Client().ApplyURI(uri), "", func() {}
	switch {
	case demo:
		ctx, cancel := context.WithCancel(context.Background())
		served, err := mongotest.Serve(ctx)
		if err != nil {
			cancel()
			return nil, nil, err
		}
		settings, name, stop = options.Client().ApplyURI(served), "shop", cancel
	case uri == "":
		return nil, nil, errors.New("set FENCEPOST_MONGODB_URI to mongodb://HOST/DATABASE, or run with --demo")
	default:
		parsed, err := connstring.ParseAndValidate(uri)
		if err != nil {
			return nil, nil, err
		}
		if name = parsed.Database; name == "" {
			// The URI may contain a password, so the error omits it.
			return nil, nil, errors.New("FENCEPOST_MONGODB_URI names no database; write mongodb://HOST/DATABASE")
		}
	}
	client, err := mongo.Connect(settings)
	if err != nil {
		stop()
		return nil, nil, err
	}
	return client.Database(name), func() error {
		defer stop()
		return client.Disconnect(context.Background())
	}, nil
}
