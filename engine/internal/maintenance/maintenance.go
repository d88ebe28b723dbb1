// Package maintenance moves deliveries on after their attempts, and repairs what crashes leave.
//
//	deliveries.go  what follows an attempt: a retry, or the end of the delivery
//	reconcile.go   completes deliveries whose worker died between two writes
//	recent.go      finds those first, if many deliveries wait
//	reap.go        ends attempts whose lease has expired, and leftover attempts
//	retention.go   sets the expiry of ended deliveries
//
// Any replica may do any of it. All writes are idempotent or fenced, so replicas converge.
package maintenance

import (
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Maintenance is the package's entry point for the poller and the workers.
type Maintenance struct {
	*process.Process
	Retention *Retention

	topics      *subscription.Registry
	workerHints *wakeup.Workers
	pollerHints *wakeup.Poller

	repairQueue []string // deliveries that this process may have left incomplete
	round       round
	recent      map[string]bool // the IDs that repairRecent saw last, and whether it has checked them
	sweptTo     string          // the attempt ID after which the next sweep continues
	nextSweep   time.Duration   // monotonic
}

// New returns the maintenance of the registry's topics.
func New(topics *subscription.Registry, workers *wakeup.Workers, poller *wakeup.Poller) *Maintenance {
	return &Maintenance{
		Process: topics.Process, Retention: &Retention{Process: topics.Process, topics: topics},
		topics: topics, workerHints: workers, pollerHints: poller,
	}
}

// Pass runs once per poll, with the poll's page of pending deliveries. It sends further commands
// only where that page, or a timer, calls for them. It reports whether there may be more to do.
func (m *Maintenance) Pass(ctx context.Context, pending []lifecycle.Delivery) (more bool) {
	resumed := m.round.after != ""
	if !resumed {
		m.round.scanned, m.round.topics = m.round.topics, len(m.topics.Subscribed())
	}
	found, err := m.reconcile(ctx, m.round.advance(pending, m.pageSize(), m.Host.NewID))
	m.Report(err)
	if found.partial = found.partial || resumed; found.partial {
		recent, err := m.repairRecent(ctx)
		m.Report(err)
		found = found.merge(recent)
	} else {
		m.recent = nil
	}
	// A takeover leaves it to the scan to create attempts. If a restart has interrupted that, the
	// first scan of the topic must not rest on the deliveries that already have theirs.
	inherited := slices.ContainsFunc(pending, func(d lifecycle.Delivery) bool { return d.InheritedAt != 0 })
	hurry := inherited && err == nil && m.round.after != "" && m.round.scanned < len(m.topics.Subscribed())
	now, more := m.Now(), found.repaired || hurry
	sweep := now >= m.nextSweep
	if found.claimable || found.partial {
		m.workerHints.Wake()
	}
	if found.leased || found.partial {
		reaped, err := m.reapAll(ctx)
		m.Report(err)
		more = more || reaped
	}
	m.Retention.expireQueued(ctx)
	if m.Retention.scanNeeded || m.Retention.behindBacklog || sweep {
		full, err := m.Retention.scan(ctx, !m.Retention.scanNeeded)
		m.Report(err)
		more = more || full
	}
	if sweep { // non-urgent work: leftovers, and deliveries without an expiry
		m.nextSweep = now + protocol.SweepLeases*m.LockTimeout
		m.Report(m.sweepLeftovers(ctx))
	}
	return more
}
