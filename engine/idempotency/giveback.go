package idempotency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// doubt is a claim whose answer did not come, or came too late: the key may be held in our name all
// the same, or be so later, since a store can run a claim after its client has given up. So the key
// is given free several times, with pauses that double, until a lease is over. Under Pin a claim
// that has lapsed is not free: a store that does not answer is asked until MaxHold is over.
type doubt struct {
	execution   *Execution
	began       time.Duration
	next, pause time.Duration // when to give it free, and how long to wait afterwards
	err         error         // if the store did not answer the last time
}

// pinned tells whether the key may stay claimed for its whole TTL.
func (d *doubt) pinned() bool { return d.err != nil && d.execution.guard.config.Stale == Pin }

const (
	// shortestGiveBack is the first pause.
	shortestGiveBack = 500 * time.Millisecond
	// mostLate bounds what is kept for a store that stays away.
	mostLate = 10_000
)

// giveBack lets the caller go. One task gives all keys back, one after the other: when many callers
// give up because the store is slow, their keys must not keep it from the claims of the others. It
// begins with this one at the time.
func (x *Execution) giveBack(at time.Duration) {
	g := x.guard
	var refused *VersionError
	if errors.As(x.err, &refused) {
		return
	}
	d := doubt{execution: x, began: g.host.Monotonic(), next: at, pause: shortestGiveBack}
	if g.late >= mostLate {
		d.err = x.err
		d.giveUp()
		return
	}
	g.late++ // from now on, and not from when the task begins
	g.doubts = append(g.doubts, d)
	if !g.doubting {
		g.doubting = true
		g.host.Go("idempotency give back", g.giveAllBack)
	}
	g.doubted.Broadcast()
}

// expectAgain is for a claim that was answered, and that a driver may have sent twice. The other
// one may arrive when the key is free, and take it for nobody: under Pin until the TTL is over.
func (x *Execution) expectAgain() {
	g := x.guard
	if g.config.Stale == Pin && x.age() < g.config.Lease && g.late < mostLate/2 {
		x.giveBack(g.host.Monotonic() + shortestGiveBack)
	}
}

func (g *Guard) giveAllBack() {
	defer func() { g.doubting = false }()
	for len(g.doubts) > 0 {
		round := g.doubts
		g.doubts = nil
		var silent error // the store does not answer, and nobody waits for it while the guard closes
		for _, d := range round {
			closing := g.closing // then this is the last time
			over := closing && (silent != nil || (d.next > 0 && !d.pinned()))
			if !over && (closing || g.host.Monotonic() >= d.next) {
				over = g.giveOneBack(&d) || closing
				silent = d.err
			} else if d.next == 0 { // nobody has asked for this one
				d.err = silent
			}
			if over {
				d.giveUp()
				g.late--
				continue
			}
			g.doubts = append(g.doubts, d) // behind those that came meanwhile
		}
		g.changed.Broadcast()
		g.awaitDoubt()
	}
}

// giveUp names a key that may block its requests for long.
func (d *doubt) giveUp() {
	if d.pinned() {
		d.execution.guard.report(fmt.Errorf("key %s may stay claimed until its TTL expires: %w", d.execution.claim.Key, d.err))
	}
}

// awaitDoubt returns when a key is to be given back.
func (g *Guard) awaitDoubt() {
	if len(g.doubts) == 0 || g.closing {
		return
	}
	first := slices.MinFunc(g.doubts, func(a, b doubt) int { return cmp.Compare(a.next, b.next) })
	if wait := first.next - g.host.Monotonic(); wait > 0 {
		g.doubted.Wait(context.Background(), wait)
	}
}

// giveOneBack tells whether that was the last time.
func (g *Guard) giveOneBack(d *doubt) (over bool) {
	x, err, before := d.execution, error(nil), d.pinned()
	if g.config.Stale == Pin || g.host.Monotonic()-d.began <= g.config.Lease { // else the claim has lapsed
		g.host.GiveWay(func() { err = g.config.Store.Release(context.WithoutCancel(x.caller), x.claim) })
	}
	if errors.Is(err, ErrLostClaim) {
		err = nil
	}
	d.err = err
	lasting := g.config.Lease
	if before || d.pinned() { // so once more after the first answer, since the claim may follow it
		lasting = max(lasting, g.config.MaxHold)
	}
	over = x.age()+d.pause > lasting
	d.next = g.host.Monotonic() + d.pause
	d.pause = min(2*d.pause, g.config.Lease)
	return over
}
