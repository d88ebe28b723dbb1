package once_test

import (
	"context"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, config idempotency.Config) *idempotency.Guard {
	t.Helper()
	return testguard.Open(t, config)
}

var op = idempotency.Op{Key: "req:test", Fingerprint: "c1:a"}

// counted returns a function that increments runs and returns the new count.
func counted(runs *int) func(context.Context) (int, error) {
	return func(context.Context) (int, error) {
		*runs++
		return *runs, nil
	}
}

func do(t *testing.T, g *idempotency.Guard, function func(context.Context) (int, error)) (int, once.Outcome, error) {
	t.Helper()
	return once.Do(t.Context(), g, op, once.JSON[int](), function)
}
