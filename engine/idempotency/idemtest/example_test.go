package idemtest_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// The first claim is lost, so the function runs only on the retry.
func ExampleFailing() {
	ctx := context.Background()
	store := &idemtest.Failing{
		Store:  &idemtest.Memory{},
		Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepClaim: {idemtest.LoseRequest}},
	}
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: store})
	if err != nil {
		panic(err)
	}
	defer func() { _ = guard.Shutdown(ctx) }()

	for range 2 {
		_, err := once.Webhook(ctx, guard, once.Delivery{Provider: "shop", ID: "1"}, func(context.Context) error {
			fmt.Println("the order is booked")
			return nil
		})
		fmt.Println("unavailable:", errors.Is(err, idempotency.ErrUnavailable))
	}
	// Output:
	// unavailable: true
	// the order is booked
	// unavailable: false
}
