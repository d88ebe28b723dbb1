package redistest_test

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
)

// After a timeout, the caller cannot tell whether the increment was applied.
func ExampleFailing() {
	ctx, client, failing := context.Background(), redistest.NewMemory(), &redistest.Failing{}
	defer client.Close()
	client.AddHook(failing)
	failing.Next("incr", redistest.LoseRequest, redistest.LoseReply)
	for range 3 {
		fmt.Println(client.Incr(ctx, "visits").Result())
	}
	// Output:
	// 0 read tcp: i/o timeout
	// 0 read tcp: i/o timeout
	// 2 <nil>
}

// Guards work with Memory as with a real server.
func ExampleMemory() {
	ctx, client := context.Background(), redistest.NewMemory()
	defer client.Close()
	guard, err := redisstore.Init(ctx, client.Client, "billing", idempotency.Config{})
	if err != nil {
		panic(err)
	}
	defer guard.Shutdown(ctx)
	for range 2 {
		outcome, err := once.Webhook(ctx, guard, once.Delivery{Provider: "shop", ID: "1"}, func(context.Context) error {
			fmt.Println("the order is booked")
			return nil
		})
		fmt.Println("replayed:", outcome.Replayed, err)
	}
	// Output:
	// the order is booked
	// replayed: false <nil>
	// replayed: true <nil>
}
