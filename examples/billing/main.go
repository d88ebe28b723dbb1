// Command billing is a service on the engine: it charges for orders until it gets SIGTERM. To see
// how it behaves when its processes crash:
//
//	go build -o billing ./examples/billing
//	go run ./cmd/simrun chaos --worker "./billing --lock-timeout 2s" --database shop --publish 'order.created={"number": 1}'
//
// With "table" in place of "chaos" it gets its crash table.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// Order is the payload of the topic "order.created".
type Order struct{ Number int }

func main() {
	lock := flag.Duration("lock-timeout", 30*time.Second, "how long a lease lasts without a heartbeat")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, os.Getenv("FENCEPOST_MONGODB_URI"), *lock); err != nil {
		fmt.Fprintln(os.Stderr, "billing:", err)
		os.Exit(1)
	}
}

func serve(ctx context.Context, uri string, lock time.Duration) error {
	client, err := mongo.Connect(options.Client().SetTimeout(5 * time.Second).ApplyURI(uri))
	if err != nil {
		return err
	}
	eng, err := engine.Open(ctx, engine.Options{
		Store: mongostore.New(client.Database("shop")), ConsumerGroup: "billing", LockTimeout: lock,
	})
	if err != nil {
		return err
	}
	orders := engine.NewTopic[Order]("order.created")
	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, charge)
	if err == nil {
		<-ctx.Done()
	}
	closing, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return errors.Join(err, eng.Close(closing), client.Disconnect(closing))
}

// charge calls a payment provider. The event's ID is the same in each attempt, so it is the
// idempotency key.
func charge(ctx context.Context, order engine.Event[Order]) error {
	body := strings.NewReader(fmt.Sprintf(`{"order": %d}`, order.Data.Number))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://api.payments.example/v1/charges", body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", order.ID)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("the charge has failed with %s", answer.Status)
	}
	return errors.Join(err, answer.Body.Close())
}
