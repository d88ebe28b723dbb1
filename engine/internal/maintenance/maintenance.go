// Package maintenance moves deliveries on after their attempts, and repairs what crashes leave.
//
//	maintenance.go Pass, whose steps are reconcile, reap and sweep
//	deliveries.go  what follows an attempt: a retry, or the end of the delivery
//	reconcile.go   completes deliveries whose worker died between two writes
//	recent.go      finds those first, if many deliveries wait
//	due.go         wakes the workers for the topics in which an attempt is due
//	reap.go        ends attempts whose lease has expired, and leftover attempts
//	keys.go        gives the head of each ordering key its attempt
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
		Process: topics.Process, topics: topics, workerHints: workers, pollerHints: poller,
	}
}

// Pass runs once per poll, with the poll's page of pending deliveries. It reports whether there may
// be more to do, in which case the poller polls again at once.
//
// An idle process should cost one command a poll. So each step sends commands only if that page,
// or a timer, shows a need.
func (m *Maintenance) Pass(ctx context.Context, pending []lifecycle.Delivery) (more bool) {
	found, moreToRepair := m.reconcile(ctx, pending)
	moreToReap := m.reap(ctx, found)
	m.sweep(ctx)
	return moreToRepair || moreToReap
}

// reconcile makes the write that each incomplete delivery is missing, and wakes the workers for the
// attempts that are due.
func (m *Maintenance) reconcile(ctx context.Context, pending []lifecycle.Delivery) (found findings, more bool) {
	resumed := m.round.inProgress()
	if !resumed {
		m.round.begin(len(m.topics.Subscribed()))
	}
	found, err := m.repairPages(ctx, pending)
	m.Report(err)

	ofKeys, keysErr := m.repairKeys(ctx)
	m.Report(keysErr)
	found = found.merge(ofKeys)

	// The scan of a backlog spans many passes. A crash of just now should not wait for its end.
	found.partial = found.partial || resumed
	if found.partial {
		recent, err := m.repairRecent(ctx)
		m.Report(err)
		found = found.merge(recent)
	} else {
		m.recent = nil
	}

	m.Report(m.wakeDue(ctx, found))
	return found, found.repaired || (err == nil && m.isFinishingTakeover(pending))
}

// isFinishingTakeover reports whether the first scan of a topic is in the middle of inherited
// deliveries. A takeover leaves it to that scan to create their attempts. If a restart has
// interrupted it, the scan must not pause at the deliveries that already have theirs.
func (m *Maintenance) isFinishingTakeover(pending []lifecycle.Delivery) bool {
	isFirstScan := m.round.scanned < len(m.topics.Subscribed())
	isInherited := func(d lifecycle.Delivery) bool { return d.InheritedAt != 0 }
	return m.round.inProgress() && isFirstScan && slices.ContainsFunc(pending, isInherited)
}

// reap fails the attempts of lost workers, and creates their retries. It asks for expired leases
// only if reconciliation has seen a lease, or has not seen every delivery.
func (m *Maintenance) reap(ctx context.Context, found findings) (more bool) {
	if !found.leased && !found.partial {
		return false
	}
	reaped, err := m.reapExpired(ctx)
	m.Report(err)
	return reaped
}

// sweep ends leftover attempts every few lock timeouts, since that is not urgent.
func (m *Maintenance) sweep(ctx context.Context) {
	if now := m.Now(); now >= m.nextSweep {
		m.nextSweep = now + protocol.SweepLeases*m.LockTimeout
		m.Report(m.sweepLeftovers(ctx))
	}
}
