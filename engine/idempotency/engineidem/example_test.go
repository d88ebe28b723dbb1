package engineidem_test

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// inMemory returns a guard for examples. In production, use redisstore.Init or mongoclaims.Init.
func inMemory(ctx context.Context) *idempotency.Guard {
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		panic(err)
	}
	return guard
}

type order struct{ ID string }

// Pass the wrapped handler to Subscribe. Here a loop stands in for the engine, and delivers the
// event twice.
func ExampleHandler() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	handler := engineidem.Handler(guard, func(_ context.Context, event engine.Event[order]) error {
		fmt.Println("the card is charged for", event.Data.ID)
		return nil
	})
	event := engine.Event[order]{ID: "E1", Topic: "order.created", ConsumerGroup: "billing", Data: order{"4711"}}
	for range 2 {
		fmt.Println(handler(ctx, event))
	}
	// Output:
	// the card is charged for 4711
	// <nil>
	// <nil>
}
