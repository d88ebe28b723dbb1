package idempotency

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// storeLate goes on where Complete has given up, so that its caller need not wait: a store that was
// away for a while still gets the outcome, unless another one is there by then.
func (x *Execution) storeLate() {
	x.goOn("idempotency late outcome", func(late *Execution) (again bool) {
		late.guard.host.GiveWay(late.sendComplete)
		return late.canBeStored()
	}, func(late *Execution) {
		if late.err != nil {
			late.guard.report(fmt.Errorf("the outcome of key %s, fence %d, is not stored, and the function may run again: %w", late.claim.Key, late.claim.Fence, late.err))
			return
		}
		late.guard.stats.StoredLate++
	})
}

// releaseLate goes on where Release has given up: under Pin, nobody could take the key over when
// its lease is over, though its owner lives.
func (x *Execution) releaseLate() {
	x.goOn("idempotency late release", func(late *Execution) (again bool) {
		late.guard.host.GiveWay(late.sendRelease)
		return !errors.Is(late.err, ErrLostClaim)
	}, func(late *Execution) {
		if late.err != nil && !errors.Is(late.err, ErrLostClaim) {
			late.guard.report(fmt.Errorf("key %s, fence %d, could not be released: %w", late.claim.Key, late.claim.Fence, late.err))
		}
	})
}

// goOn repeats a step until it succeeds, is not to be done again, or MaxHold has passed. Shutdown
// ends the pause, and waits for one more try at the least, and until the claim has lapsed: then the
// next request may do again what was done.
//
// It works on a copy, since the execution's fields are the caller's.
func (x *Execution) goOn(name string, step func(late *Execution) (again bool), over func(late *Execution)) {
	g := x.guard
	late := &Execution{
		guard: g, claim: x.claim, caller: x.caller, fingerprint: x.fingerprint, remember: x.remember, result: x.result, begun: g.host.Monotonic(), err: x.err,
	}
	g.late++
	g.host.Go(name, func() {
		defer g.lateEnds()
		shortest := min(outcomePause<<outcomeTries, late.longestPause())
		for pause := shortest; late.err != nil && late.age() < g.config.MaxHold; pause = min(2*pause, late.longestPause()) {
			closing := g.closing
			if closing {
				_ = g.host.Sleep(context.Background(), min(pause, patience))
			} else {
				g.wait(context.Background(), pause)
			}
			if !step(late) || (closing && late.age() >= g.config.Lease) {
				break
			}
		}
		over(late)
	})
}

// longestPause is short while the claim may last: a store that is back must get the outcome before
// the next request can run the function again.
func (x *Execution) longestPause() time.Duration {
	longest := max(outcomePause, x.guard.config.Lease/renewals)
	if x.age() < x.guard.config.Lease {
		return min(longest, patience)
	}
	return longest
}

// lateEnds lets Shutdown look whether that was the last.
func (g *Guard) lateEnds() {
	g.late--
	if g.closing {
		g.changed.Broadcast()
	}
}

// store sends COMPLETE once.
func (x *Execution) store() error {
	config := &x.guard.config
	return config.Store.Complete(x.caller, x.claim, x.fingerprint, x.result, config.TTL)
}

// canBeStored tells after COMPLETE whether to go on, if the outcome is not stored.
//
// The claim may be gone: somebody has taken it over, or nobody has, and a sweeper has found it
// lapsed, or the store has forgotten it. If nobody has the key, it is claimed once more, for the
// outcome alone, and the outcome stored: else the next request would do again what was done. Who
// has the key may fail, or not even know of it, since the answer to the claim was lost.
func (x *Execution) canBeStored() bool {
	if !errors.Is(x.err, ErrLostClaim) {
		return true
	}
	lost := x.err
	x.claim.Token = x.guard.newToken()
	x.guard.host.GiveWay(x.sendClaim)
	switch {
	case x.err != nil:
		return true // it may have been claimed all the same
	case x.found.State != claims.Claimed && x.found.State != claims.Takeover:
		x.err = lost
		return x.found.State == claims.InFlight
	}
	x.claim.Fence = x.found.Fence
	x.guard.host.GiveWay(x.sendComplete)
	return true
}

func (x *Execution) age() time.Duration { return x.guard.host.Monotonic() - x.begun }
