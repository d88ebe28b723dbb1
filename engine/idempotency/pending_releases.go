package idempotency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// pendingRelease is a claim whose reply was lost or late. The store may have granted it, or may
// still do so after the client timed out. The key is therefore released repeatedly, with
// exponential backoff, for one lease. Under Pin an expired claim still blocks its key, so an
// unreachable store is retried for MaxHold.
type pendingRelease struct {
	execution   *Execution
	queuedAt    time.Duration
	next, pause time.Duration // time of the next attempt, and the backoff after it
	err         error         // of the latest attempt
}

// mayStayPinned reports whether the key may stay claimed for its whole TTL.
func (d *pendingRelease) mayStayPinned() bool {
	return d.err != nil && d.execution.guard.config.Stale == Pin
}

const (
	firstReleaseBackoff = 500 * time.Millisecond
	// maxBackgroundOps bounds memory use during a long outage.
	maxBackgroundOps = 10_000
)

// queueRelease schedules a background release of the claim, with the first attempt at the given
// time. A single task sends all releases in sequence: when a slow store makes many callers time
// out, their releases must not crowd out new claims.
func (x *Execution) queueRelease(at time.Duration) {
	g := x.guard
	if _, ok := errors.AsType[*VersionError](x.err); ok {
		return
	}
	d := pendingRelease{execution: x, queuedAt: g.host.Monotonic(), next: at, pause: firstReleaseBackoff}
	if g.background >= maxBackgroundOps {
		d.err = x.err
		d.reportIfPinned()
		return
	}
	g.background++ // count it now, before the task starts
	g.pendingReleases = append(g.pendingReleases, d)
	if !g.releasing {
		g.releasing = true
		g.host.Go("idempotency give back", g.runReleaser)
	}
	g.releaseQueued.Broadcast()
}

// releaseDuplicateClaim handles a claim that got a reply but that the driver may have sent twice.
// The duplicate could arrive once the key is free, and claim it with no owner. Under Pin that would
// block the key for its TTL.
func (x *Execution) releaseDuplicateClaim() {
	g := x.guard
	if g.config.Stale == Pin && x.age() < g.config.Lease && g.background < maxBackgroundOps/2 {
		x.queueRelease(g.host.Monotonic() + firstReleaseBackoff)
	}
}

func (g *Guard) runReleaser() {
	defer func() { g.releasing = false }()
	for len(g.pendingReleases) > 0 {
		batch := g.pendingReleases
		g.pendingReleases = nil
		var outage error // once the store fails, Shutdown does not wait for further attempts
		for _, d := range batch {
			closing := g.closing // Shutdown allows one last attempt
			done := closing && (outage != nil || (d.next > 0 && !d.mayStayPinned()))
			if !done && (closing || g.host.Monotonic() >= d.next) {
				done = g.tryRelease(&d) || closing
				outage = d.err
			} else if d.next == 0 { // never attempted
				d.err = outage
			}
			if done {
				d.reportIfPinned()
				g.background--
				continue
			}
			g.pendingReleases = append(g.pendingReleases, d) // after those queued meanwhile
		}
		g.changed.Broadcast()
		g.waitForDueRelease()
	}
}

// reportIfPinned reports a key that may block requests until its TTL expires.
func (d *pendingRelease) reportIfPinned() {
	if d.mayStayPinned() {
		d.execution.guard.report(fmt.Errorf("key %s may stay claimed until its TTL expires: %w", d.execution.claim.Key, d.err))
	}
}

// waitForDueRelease waits until a release is due, one is queued, or Shutdown begins.
func (g *Guard) waitForDueRelease() {
	if len(g.pendingReleases) == 0 || g.closing {
		return
	}
	first := slices.MinFunc(g.pendingReleases, func(a, b pendingRelease) int { return cmp.Compare(a.next, b.next) })
	if wait := first.next - g.host.Monotonic(); wait > 0 {
		g.releaseQueued.Wait(context.Background(), wait)
	}
}

// tryRelease makes one attempt, and reports whether it was the last.
func (g *Guard) tryRelease(d *pendingRelease) (over bool) {
	x, err, wasPinned := d.execution, error(nil), d.mayStayPinned()
	if g.config.Stale == Pin || g.host.Monotonic()-d.queuedAt <= g.config.Lease { // otherwise the claim has expired
		g.host.GiveWay(func() { err = g.config.Store.Release(context.WithoutCancel(x.caller), x.claim) })
	}
	if errors.Is(err, ErrLostClaim) {
		err = nil
	}
	d.err = err
	lasting := g.config.Lease
	if wasPinned || d.mayStayPinned() { // also once after the store recovers: the claim may still arrive
		lasting = max(lasting, g.config.MaxHold)
	}
	over = x.age()+d.pause > lasting
	d.next = g.host.Monotonic() + d.pause
	d.pause = min(2*d.pause, g.config.Lease)
	return over
}
