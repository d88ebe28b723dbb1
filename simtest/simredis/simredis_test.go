package simredis_test

// The tests under the deterministic runtime are in tests/harness/stores.

import (
	"errors"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestWithoutTheRuntimeTheErrorNamesMain(t *testing.T) {
	if simos.Available() {
		t.Skip("built with the deterministic runtime")
	}
	_, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) { simredis.New(w, simredis.Options{}) })
	if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), "simtest.Main") {
		t.Error(err)
	}
}
