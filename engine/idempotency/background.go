package idempotency

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// completeInBackground keeps retrying after Complete has returned, so that the outcome is stored
// once the store recovers, unless another one is stored first.
func (x *Execution) completeInBackground() {
	x.retryInBackground("idempotency late outcome", func(late *Execution) (retry bool) {
		late.guard.host.GiveWay(late.sendComplete)
		return late.reclaimIfLost()
	}, func(late *Execution) {
		if late.err != nil {
			late.guard.report(fmt.Errorf("the outcome of key %s, fence %d, is not stored, and the function may run again: %w",
				late.claim.Key, late.claim.Fence, late.err))
			return
		}
		late.guard.stats.StoredLate++
	})
}

// releaseInBackground keeps retrying after Release has returned. Under Pin the key would otherwise
// stay blocked after its lease expires.
func (x *Execution) releaseInBackground() {
	x.retryInBackground("idempotency late release", func(late *Execution) (retry bool) {
		late.guard.host.GiveWay(late.sendRelease)
		return !errors.Is(late.err, ErrLostClaim)
	}, func(late *Execution) {
		if late.err != nil && !errors.Is(late.err, ErrLostClaim) {
			late.guard.report(fmt.Errorf("key %s, fence %d, could not be released: %w", late.claim.Key, late.claim.Fence, late.err))
		}
	})
}

// retryInBackground repeats step until it succeeds, asks for no retry, or MaxHold has passed.
// Shutdown interrupts the backoff. Retries then continue, at least once, until the lease has
// expired, after which the next request may repeat the work anyway.
//
// It works on a copy of x, whose fields belong to the caller.
func (x *Execution) retryInBackground(name string, step func(late *Execution) (retry bool), onDone func(late *Execution)) {
	g := x.guard
	late := &Execution{
		guard: g, claim: x.claim, caller: x.caller, fingerprint: x.fingerprint, remember: x.remember, ttl: x.ttl,
		result: x.result, started: g.host.Monotonic(), err: x.err,
	}
	g.background++
	g.host.Go(name, func() {
		defer g.endBackgroundOp()
		initial := min(settleBackoff<<maxSettleAttempts, late.maxBackoff())
		for backoff := initial; late.err != nil && late.age() < g.config.MaxHold; backoff = min(2*backoff, late.maxBackoff()) {
			closing := g.closing
			if closing {
				_ = g.host.Sleep(context.Background(), min(backoff, settleTimeout))
			} else {
				g.wait(context.Background(), backoff)
			}
			if !step(late) || (closing && late.age() >= g.config.Lease) {
				break
			}
		}
		onDone(late)
	})
}

// maxBackoff is short while the lease may still be valid: a recovered store must get the outcome
// before the next request can take the key over.
func (x *Execution) maxBackoff() time.Duration {
	limit := max(settleBackoff, x.guard.config.Lease/renewalsPerLease)
	if x.age() < x.guard.config.Lease {
		return min(limit, settleTimeout)
	}
	return limit
}

// endBackgroundOp wakes Shutdown, which may be waiting for this operation.
func (g *Guard) endBackgroundOp() {
	g.background--
	if g.closing {
		g.changed.Broadcast()
	}
}

// store calls Store.Complete once.
func (x *Execution) store() error {
	return x.guard.config.Store.Complete(x.caller, x.claim, x.fingerprint, x.result, x.ttl)
}

// reclaimIfLost runs after Store.Complete, and reports whether a failure is worth retrying.
//
// A lost claim was taken over, swept, or lost by the store. If the key is free, it is claimed again
// just to store the outcome; otherwise the next request would repeat the work. A key in flight is
// worth retrying: its owner may fail, or may never have received the grant.
func (x *Execution) reclaimIfLost() bool {
	if !errors.Is(x.err, ErrLostClaim) {
		return true
	}
	lost := x.err
	x.claim.Token = x.guard.newToken()
	x.guard.host.GiveWay(x.sendClaim)
	switch {
	case x.err != nil:
		return true // the claim may have been granted
	case x.response.State != claims.Claimed && x.response.State != claims.Takeover:
		x.err = lost
		return x.response.State == claims.InFlight
	}
	x.claim.Fence = x.response.Fence
	x.guard.host.GiveWay(x.sendComplete)
	return true
}

func (x *Execution) age() time.Duration { return x.guard.host.Monotonic() - x.started }
