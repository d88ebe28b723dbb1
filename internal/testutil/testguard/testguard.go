// Package testguard opens guards for tests.
package testguard

import (
	"context"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// Host returns a host that fails the test if its wall clock is read: that clock can be wrong or
// step back.
func Host(t testing.TB) *host.Real {
	return host.New(host.Options{Now: func() time.Time {
		t.Error("the wall clock was read")
		return time.Now()
	}})
}

// Open returns a started guard that is shut down when the test ends. By default it uses an
// in-memory store and Host, and logs errors to the test.
func Open(t *testing.T, config idempotency.Config) *idempotency.Guard {
	t.Helper()
	if config.Store == nil {
		config.Store = &idemtest.Memory{}
	}
	if config.Host == nil {
		config.Host = Host(t)
	}
	if config.OnError == nil {
		config.OnError = func(err error) { t.Logf("reported: %v", err) }
	}
	g, err := idempotency.Init(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := g.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return g
}
