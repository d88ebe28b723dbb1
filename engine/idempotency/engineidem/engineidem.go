// Package engineidem guards handlers of the delivery engine against redeliveries.
//
//	// charge is skipped for an event that it has already handled
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, engineidem.Handler(guard, charge))
//
// If the handler only writes to MongoDB or PostgreSQL, use enginemongo or enginepg, which are
// exactly-once.
//
// # When a group is replaced
//
// After SubscribeOptions.Replaces, the guard also claims each event for every earlier group.
// Claim.Key is the same in every attempt of an event, also across a takeover, a rollback and a
// removal. Until you remove the old group, each event therefore costs one more claim, and two more
// MongoDB commands to record its key. If those keep failing, the event is snoozed at its Timeout.
//
// A router may build another Event for a guarded handler, as long as it passes on its context.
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
