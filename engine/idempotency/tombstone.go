package idempotency

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Tombstone blocks all further claims of a key for Config.Retention, and reports whether it has
// found the record of a claim. It returns an [*InFlightError] if the key is held. It is for
// adapters: once.SagaStep tombstones an action before it compensates.
func (g *Guard) Tombstone(ctx context.Context, key Key) (ran bool, err error) {
	g.host.Enter(func() {
		err = g.admit(ctx, false)
		if err != nil {
			return
		}
		var found claims.TombstoneResult
		g.trackedCall(func() { found, err = g.config.Store.Tombstone(ctx, key, g.config.Retention) })
		switch {
		case err != nil:
			err = unavailable(err)
		case found.Held:
			err = &InFlightError{RetryAfter: found.LeaseLeft}
		}
		ran = found.Ran
	})
	return ran, err
}
