// Package lease tracks lease deadlines on the holder's side, acquires a topic's discovery and
// ordering leases, and releases leases whose acquisition had an unknown outcome.
//
// The database's clock alone grants and expires a lease. The holder measures the remaining time on
// its monotonic clock.
package lease

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
)

// Lease is the exclusive right to run an attempt, to claim in an ordered topic, or to discover.
type Lease struct {
	Token    string        // the fencing token
	Span     time.Duration // its whole length
	Deadline time.Duration // the monotonic time at which the holder stops
	Ends     bson.DateTime // by the database's clock
}

// Deadline returns when the holder must stop, given when it sent its request. The database granted
// the lease later than that. A tenth of the span is held back for a slow local clock, and for a
// handler to react.
func Deadline(sent, span time.Duration) time.Duration { return sent + span - span/10 }

const (
	// discoverySpan is short, because discovery stalls for that long when the holder dies.
	discoverySpan = 2 * time.Second
	// writesPerLease is how many writes a discovery lease lasts on a slow database.
	writesPerLease = 4
)

// Manager acquires and releases the leases of a process.
type Manager struct {
	*process.Process
	WorkerHints *wakeup.Workers

	acquireTimes [2]time.Duration // the round trips of the last two calls of Acquire
	pending      []pendingRelease
	retrying     bool // a task is working through pending
}

// WriteTime estimates how long a write takes. A single slow reply does not count.
func (m *Manager) WriteTime() time.Duration { return min(m.acquireTimes[0], m.acquireTimes[1]) }

// Acquire takes a lease of the topic, and returns it with the stored subscription. It returns nil
// if another worker holds the lease.
func (m *Manager) Acquire(ctx context.Context, topic *subscription.Topic, kind *lifecycle.TopicLease) (*Lease, bson.D, error) {
	sent, span := m.Now(), m.LockTimeout
	if kind == lifecycle.DiscoveryLease {
		span = min(span, max(discoverySpan, writesPerLease*m.WriteTime()))
	}
	l := &Lease{Token: m.Host.NewID(), Span: span, Deadline: Deadline(sent, span)}
	reply, err := m.Run(ctx, m.Commands.AcquireLease(kind, topic.ID, l.Token, span))
	if err != nil {
		m.Report(m.ReleaseAfterError(ctx, topic, err, m.releaser(topic, kind, l)))
		return nil, nil, err
	}
	m.acquireTimes = [2]time.Duration{m.acquireTimes[1], m.Now() - sent}
	if reply.Document == nil {
		return nil, nil, nil
	}
	l.Ends = kind.EndIn(reply.Document)
	return l, reply.Document, nil
}

// Release frees a lease of the topic.
func (m *Manager) Release(ctx context.Context, topic *subscription.Topic, kind *lifecycle.TopicLease, l *Lease) error {
	return m.ReleaseOrRetry(ctx, topic, m.releaser(topic, kind, l))
}

func (m *Manager) releaser(topic *subscription.Topic, kind *lifecycle.TopicLease, l *Lease) ReleaseFunc {
	return func(ctx context.Context) (bool, error) {
		reply, err := m.Run(ctx, m.Commands.ReleaseLease(kind, topic.ID, l.Token))
		return reply.Matched > 0, err
	}
}
