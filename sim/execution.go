package sim

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// GuardOpened records that the process guards its handlers, with that store and lease duration.
func (p *Process) GuardOpened(store string, lease time.Duration) {
	p.world.core.Record(journal.Event{Kind: journal.GuardOpened, Process: p.index, Data: &journal.Guard{Store: store, Lease: lease}})
}

// Guarded wraps the function that a guard protects inside a handler, so that the journal shows when
// it starts and ends, and under which claim. If the guard replays a result or rejects the call, the
// handler has no execution. It panics in a world with Config.InBubble.
func Guarded[T any](handler engine.Handler[T]) engine.Handler[T] {
	return func(ctx context.Context, event engine.Event[T]) (err error) {
		outer, err := fromContext(ctx)
		if err != nil {
			return err
		}
		outer.process.world.panicInBubble("Guarded")
		r := *outer
		r.task, r.context, r.cancelled, r.cancel, r.claim = r.process.world.core.Current().ID(), ctx, false, nil, claimOf(ctx)
		w := r.process.world
		w.core.Record(r.event(journal.ExecutionStarted, ""))
		w.handlers = append(w.handlers, &r)
		defer w.removeHandler(&r)
		problem := "did not return"
		defer func() {
			if !r.inst.Dead() {
				w.core.Record(r.event(journal.ExecutionEnded, problem))
			}
		}()
		err = handler(context.WithValue(ctx, handlerRunKey{}, &r), event)
		problem = world.ErrorText(err)
		return err
	}
}

// ErrFenced is returned by FencedEffect when the receiver has seen a newer owner of the claim.
var ErrFenced = errors.New("sim: the receiver has seen a larger fence")

// FencedEffect is Effect on a receiver that remembers the largest fencing token for each key and
// rejects smaller ones, which come from stale owners.
func FencedEffect(ctx context.Context, name, key string) error {
	claim, _ := idempotency.ClaimFromContext(ctx) // without a guard the fence is zero
	return perform(ctx, name, key, func(w *World) error {
		if claim.Fence < w.fences[key] {
			return ErrFenced
		}
		w.fences[key] = claim.Fence
		return nil
	})
}

// claimOf returns the claim in ctx, or an empty one.
func claimOf(ctx context.Context) *journal.Claim {
	claim, held := idempotency.ClaimFromContext(ctx)
	if !held {
		return &journal.Claim{}
	}
	return &journal.Claim{Key: string(claim.Key), Token: claim.Token.String(), Fence: int64(claim.Fence)}
}
