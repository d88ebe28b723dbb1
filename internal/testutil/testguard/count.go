package testguard

import (
	"context"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// Op is the operation that Count runs.
var Op = idempotency.Op{Key: "req:1", Fingerprint: "c1:a"}

// Count runs Op under g, and increments runs if the function is executed.
func Count(t *testing.T, g *idempotency.Guard, runs *int) (once.Outcome, error) {
	t.Helper()
	_, outcome, err := once.Do(t.Context(), g, Op, once.JSON[int](), func(context.Context) (int, error) {
		*runs++
		return *runs, nil
	})
	return outcome, err
}
