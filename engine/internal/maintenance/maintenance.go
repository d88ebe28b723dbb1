// Package maintenance moves deliveries on after their attempts, and repairs what crashes leave.
//
//	maintenance.go Pass, whose steps are reconcile, reap and sweep
//	deliveries.go  what follows an attempt: a retry, or the end of the delivery
//	repair.go      completes deliveries whose worker died between two writes
//	scan.go        finds those among the pending deliveries
//	changes.go     finds them by their dates, if many deliveries wait
//	due.go         wakes the workers for the topics in which an attempt is due
//	reap.go        ends attempts whose lease has expired, and leftover attempts
//	keys.go        gives the head of each ordering key its attempt
//
// Any replica may do any of it. All writes are idempotent or fenced, so replicas converge.
package maintenance

import (
	"context"
	"errors"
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

	round     round
	sweptTo   string        // the attempt ID after which the next sweep continues
	nextSweep time.Duration // monotonic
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
	found, err := m.repairPage(ctx, pending)
	checked, dueErr := m.wakeDue(ctx, found)
	err = errors.Join(err, dueErr)
	if found.partial {
		ofChanges, changesErr := m.repairChanges(ctx, checked)
		found = found.merge(ofChanges)
		err = errors.Join(err, changesErr)
	}
	if found.undated && err == nil { // a whole round gives each topic its date
		var further findings
		further, err = m.hurry(ctx)
		found = found.merge(further)
	}
	m.Report(err)
	return found, found.repaired || (err == nil && (found.behind || (found.undated && m.round.inProgress())))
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
