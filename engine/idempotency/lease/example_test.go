package lease_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
)

// Every replica tries, and one does the work. This example uses a simulated Redis; in production,
// call lease.New(client, "nightly-report", lease.Options{}).
func ExampleSingle_Do() {
	ctx := context.Background()
	nightly, err := lease.Over(newModel(), "nightly-report", lease.Options{})
	if err != nil {
		panic(err)
	}
	err = nightly.Do(ctx, func(ctx context.Context, fence uint64) error {
		fmt.Println("the report is made")
		// Another replica tries meanwhile.
		err := nightly.Do(ctx, func(context.Context, uint64) error {
			fmt.Println("never")
			return nil
		})
		fmt.Println("the other one has to wait:", errors.Is(err, lease.ErrHeld))
		return ctx.Err() // ctx is cancelled before the lease can be lost
	})
	fmt.Println(err)
	// Output:
	// the report is made
	// the other one has to wait: true
	// <nil>
}
