// Package engineidem guards handlers of the delivery engine.
//
//	// an event that comes again gets the outcome of the first time
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, engineidem.Handler(guard, charge))
package engineidem

import (
	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// Handler skips an event for which the handler has already returned nil in this consumer group.
// After an error or a crash the handler runs again. See [idempotency.Handler].
func Handler[T any](g *idempotency.Guard, handler engine.Handler[T]) engine.Handler[T] {
	return idempotency.Handler(g, handler)
}
