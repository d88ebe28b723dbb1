package idempotency

import (
	"context"
	"time"
)

// Pause sleeps for wait, or until ctx is done or the guard shuts down. It returns false if ctx is
// done. It is for adapters that poll.
func (g *Guard) Pause(ctx context.Context, wait time.Duration) bool {
	g.host.Enter(func() { g.wait(ctx, wait) })
	return ctx.Err() == nil
}

// wait is Pause for a caller that is inside Host.Enter.
func (g *Guard) wait(ctx context.Context, duration time.Duration) {
	until := g.host.Monotonic() + duration
	for ctx.Err() == nil && !g.closing {
		left := until - g.host.Monotonic()
		if left <= 0 {
			return
		}
		g.changed.Wait(ctx, left)
	}
}
