package idempotency

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// renewalsPerLease is the number of heartbeat intervals in a lease.
const renewalsPerLease = 3

// deadline returns when the owner must stop acting on a claim or renewal sent at sentAt. A tenth of
// the lease is a margin for a local clock that runs slower than the store's.
func (g *Guard) deadline(sentAt time.Duration) time.Duration {
	return sentAt + g.config.Lease - g.config.Lease/10
}

// runRenewer renews the guard's claims and cancels the expired ones. One task serves all
// executions, so short ones cost no goroutine. It exits after an idle interval.
func (g *Guard) runRenewer() {
	defer func() {
		g.renewerRunning = false
		g.changed.Broadcast()
	}()
	interval := g.config.Lease / renewalsPerLease
	idle := false
	for {
		if len(g.held) == 0 {
			if idle || g.closing {
				return
			}
			idle = !g.changed.Wait(context.Background(), interval)
			continue
		}
		idle = false
		g.changed.Wait(context.Background(), max(0, g.renewDue(interval)-g.host.Monotonic()))
	}
}

// renewDue starts the renewals that are due, marks expired claims lost, and returns when to run
// next.
func (g *Guard) renewDue(interval time.Duration) (next time.Duration) {
	now := g.host.Monotonic()
	next = now + interval
	for _, x := range g.held {
		if x.finished || x.lost {
			continue
		}
		if now >= x.deadline {
			x.markLost()
			continue
		}
		next = min(next, x.deadline)
		if x.waiter != nil && x.waiter.Err() == nil {
			x.holdFrom = now
		}
		isLong := now-x.holdFrom >= g.config.MaxHold
		if x.renewing || (isLong && g.capsHold) {
			continue
		}
		if isLong && !x.reported {
			x.reported = true
			err := fmt.Errorf("idempotency: the function of %s has run for %v, and holds its key until it returns; "+
				"if it is stuck, end its process, or set Config.MaxHold", x.claim.Key, (now - x.started).Round(time.Second))
			g.host.Go("idempotency report", func() { g.report(err) }) // which yields the turn
		}
		if now < x.nextRenewal {
			next = min(next, x.nextRenewal)
			continue
		}
		x.renewing = true
		g.host.Go("idempotency renew", x.renew)
	}
	return next
}

// renew extends the lease once. An error other than ErrLostClaim is inconclusive, so the renewal is
// retried early until the deadline.
func (x *Execution) renew() {
	g := x.guard
	sentAt := g.host.Monotonic()
	err := g.callStore(func() error {
		return g.config.Store.Extend(context.WithoutCancel(&x.context), x.claim, g.config.Lease)
	})
	switch {
	case errors.Is(err, ErrLostClaim):
		x.markLost()
	case err != nil:
		x.nextRenewal = g.host.Monotonic() + g.config.Lease/(4*renewalsPerLease)
		g.report(fmt.Errorf("idempotency: heartbeat of %s: %w", x.claim.Key, err))
	default:
		x.deadline, x.nextRenewal = g.deadline(sentAt), sentAt+g.config.Lease/renewalsPerLease
	}
	x.renewing = false
	g.changed.Broadcast()
}

// markLost cancels the guarded function, because its claim is lost or about to be. It is
// idempotent.
func (x *Execution) markLost() {
	if x.lost {
		return
	}
	x.lost = true
	x.guard.stats.Lost++
	x.cancel(ErrLostClaim)
}
