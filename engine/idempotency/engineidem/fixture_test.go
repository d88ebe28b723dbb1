package engineidem_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, config idempotency.Config) *idempotency.Guard {
	t.Helper()
	return testguard.Open(t, config)
}
