package idempotency_test

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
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

// After a crash or a long pause, only the receiver of an effect can prevent a duplicate. Give it
// the key to deduplicate by, or the fencing token to reject stale owners by.
func ExampleClaimFromContext() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	_, err := once.Webhook(ctx, guard, once.Delivery{Provider: "shop", ID: "delivery 1"}, func(ctx context.Context) error {
		claim, ok := idempotency.ClaimFromContext(ctx)
		fmt.Println("has a key:", ok && claim.Key != "", "has a fencing token:", claim.Fence > 0)
		return nil
	})
	fmt.Println(err)
	// Output:
	// has a key: true has a fencing token: true
	// <nil>
}

// Begin is the building block of adapters. End each execution with Complete or Release.
func ExampleGuard_Begin() {
	ctx := context.Background()
	guard := inMemory(ctx)
	defer func() { _ = guard.Shutdown(ctx) }()
	op := idempotency.Op{Key: idempotency.RequestDigest([]byte("charge"), []byte("order 4711"))}
	for range 2 {
		execution, stored, err := guard.Begin(ctx, op)
		switch {
		case err != nil:
			fmt.Println("not run:", err)
		case stored != nil:
			fmt.Println("replayed:", string(stored.Result.Payload))
		default:
			// Do the work here, under execution.Context(). If it fails, call execution.Release.
			result := claims.Result{Kind: claims.Success, Payload: []byte("R-1")}
			fmt.Println("stored:", execution.Complete(ctx, "", result) == nil)
		}
	}
	// Output:
	// stored: true
	// replayed: R-1
}

// A retry gets the stored result. Reusing the key for a different request is an error.
func Example() {
	ctx := context.Background()
	// In production: guard, err := redisstore.Init(ctx, client, "billing", idempotency.Config{})
	guard, err := idempotency.Init(ctx, idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		panic(err)
	}
	defer func() { _ = guard.Shutdown(ctx) }()

	key := idempotency.RequestDigest([]byte("charge"), []byte("order 4711"))
	for _, amount := range []string{"10", "10", "99"} {
		op := idempotency.Op{Key: key, Fingerprint: claims.Fingerprint("amount:" + amount)}
		receipt, outcome, err := once.Do(ctx, guard, op, once.JSON[string](), func(context.Context) (string, error) {
			fmt.Println("charging", amount)
			return "R-1", nil
		})
		if err != nil {
			fmt.Println(err)
			continue
		}
		fmt.Println(receipt, "replayed:", outcome.Replayed)
	}
	// Output:
	// charging 10
	// R-1 replayed: false
	// R-1 replayed: true
	// idempotency_key_body_mismatch
}
