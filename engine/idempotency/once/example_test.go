package once_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// inMemory returns a guard for examples. In production, use redisstore.Init or mongoclaims.Init.
func inMemory(ctx context.Context) *idempotency.Guard {
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		panic(err)
	}
	return guard
}

type receipt struct{ Number string }

func ExampleDo() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	charge := func(context.Context) (receipt, error) {
		fmt.Println("the card is charged")
		return receipt{"R-1"}, nil
	}
	key := idempotency.RequestDigest([]byte("charge"), []byte("order 4711"))
	for range 2 { // the second call is a retry after a lost response
		got, outcome, err := once.Do(ctx, guard, idempotency.Op{Key: key}, once.JSON[receipt](), charge)
		fmt.Println(got.Number, "replayed:", outcome.Replayed, err)
	}
	// Output:
	// the card is charged
	// R-1 replayed: false <nil>
	// R-1 replayed: true <nil>
}

// A consumer for any broker. A duplicate returns nil, so that it is acknowledged.
func ExampleConsumerWorker() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	event := once.Event{Group: "billing", Topic: "order.created", ID: "4711"}
	for range 2 {
		outcome, err := once.ConsumerWorker(ctx, guard, event, func(context.Context) error {
			fmt.Println("the invoice is sent")
			return nil
		})
		fmt.Println("duplicate:", outcome.Replayed, err)
	}
	// Output:
	// the invoice is sent
	// duplicate: false <nil>
	// duplicate: true <nil>
}

// A provider resends a webhook until it gets a 2xx.
func ExampleWebhook() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	for range 2 {
		_, err := once.Webhook(ctx, guard, once.Delivery{Provider: "shop", ID: "delivery 1"}, func(context.Context) error {
			fmt.Println("the order is booked")
			return nil
		})
		switch {
		case errors.Is(err, idempotency.ErrInFlight), errors.Is(err, idempotency.ErrUnavailable):
			fmt.Println("503: come again")
		case err != nil:
			fmt.Println("500:", err)
		default:
			fmt.Println("200")
		}
	}
	// Output:
	// the order is booked
	// 200
	// 200
}

// The flight is booked, but the hotel is full, so the flight is cancelled. After the compensation,
// a late retry of the action books nothing.
func ExampleSagaStep() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	run := func(phase once.Phase, what string) {
		step := once.Step{Saga: "trip 7", Step: "flight", Phase: phase}
		_, _, err := once.SagaStep(ctx, guard, step, once.JSON[string](), func(context.Context) (string, error) {
			fmt.Println(what)
			return "", nil
		})
		if errors.Is(err, idempotency.ErrCompensated) {
			fmt.Println("refused: the step was compensated")
		}
	}
	run(once.Action, "the flight is booked")
	run(once.Compensate, "the flight is cancelled")
	run(once.Compensate, "the flight is cancelled")
	run(once.Action, "the flight is booked")
	// Output:
	// the flight is booked
	// the flight is cancelled
	// refused: the step was compensated
}
