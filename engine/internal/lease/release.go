package lease

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// A request whose outcome is unknown may still be in flight. The database can then grant a lease
// after its worker has moved on, and it would stay taken until it expires. So the release is
// repeated until it matches, or the request can no longer arrive.

// ReleaseFunc releases a lease by its token, and reports whether the token held it.
type ReleaseFunc func(ctx context.Context) (held bool, err error)

type pendingRelease struct {
	until   time.Duration // monotonic time after which the request cannot arrive
	topic   *subscription.Topic
	release ReleaseFunc
}

// maxInFlight is how long a command can be in flight. The server kills the operations of a client
// that has disconnected. The rest of the time is for commands that a stalled server has not read.
const maxInFlight = time.Minute

// ReleaseAfterError releases what a failed request may have acquired, or may still acquire.
func (m *Manager) ReleaseAfterError(ctx context.Context, topic *subscription.Topic, requestErr error, release ReleaseFunc) error {
	held, err := release(ctx)
	if !held && errors.Is(requestErr, store.ErrUnknownOutcome) {
		m.RetryRelease(topic, release)
	}
	return err
}

// ReleaseOrRetry releases a lease, and retries in the background if that fails.
func (m *Manager) ReleaseOrRetry(ctx context.Context, topic *subscription.Topic, release ReleaseFunc) error {
	_, err := release(ctx)
	if err != nil {
		m.RetryRelease(topic, release)
	}
	return err
}

// RetryRelease repeats a release in the background.
func (m *Manager) RetryRelease(topic *subscription.Topic, release ReleaseFunc) {
	m.pending = append(m.pending, pendingRelease{m.Now() + maxInFlight, topic, release})
	if !m.retrying {
		m.retrying = true
		m.Go("doubts", m.retryLoop)
	}
}

// retryLoop retries pending releases, twice within the shortest lease that a claim can get.
func (m *Manager) retryLoop() {
	interval := max(process.MinPause, m.LockTimeout/20)
	for len(m.pending) > 0 {
		_ = m.Host.Sleep(m.UntilClosing, interval)
		_ = m.Supervise(m.retryAll)
		if m.Closing {
			m.pending = nil
		}
	}
	m.retrying = false
}

// retryAll retries the pending releases, newest first. After an outage there can be thousands, and
// only the last few requests can still arrive. Leases that were granted long ago have already
// expired.
func (m *Manager) retryAll() error {
	now := m.Now()
	m.pending = slices.DeleteFunc(m.pending, func(p pendingRelease) bool { return now-p.until >= m.LockTimeout })
	for i := len(m.pending) - 1; i >= 0; i-- { // other tasks append meanwhile
		held, err := m.pending[i].release(m.Context)
		if err != nil {
			return err
		}
		if held {
			m.WorkerHints.Wake(m.pending[i].topic)
		}
		if held || m.Now() >= m.pending[i].until {
			m.pending = slices.Delete(m.pending, i, i+1)
		}
	}
	return nil
}
