package bench

// How far a bench skips. A timer that falls into a skip fires at its end, so skips begin small
// after each step of a job, and grow with the silence: a timer is late by a part of its own length,
// and ten minutes take about fifty skips.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

const (
	// longPollSkip keeps the reply to a wait on a change stream within the timeout of its client.
	longPollSkip = 2 * time.Second
	// slowHandler is how long a handler is taken to work until its time is known.
	slowHandler = 10 * time.Second
)

// Skips reports whether the bench skips idle time.
func (b *Bench) Skips() bool { return b.run.Skips() && b.maxSkip() > 0 }

// pace implements rig.Rig.Pace. It runs in each turn of a wait, so it also keeps what may expire.
func (b *Bench) pace() time.Duration {
	b.keepExpiring()
	if !b.Skips() {
		return 0
	}
	q, silence := b.Queue(), b.run.Now()-b.log.times().stepped
	if b.isOnlyJobOver() { // nothing can be late
		return min(b.maxSkip(), 4*queue.MinSkip+silence)
	}
	// A handler may sleep many times in a row, and fast growth would stretch that beyond its lease.
	handling := 2 * q.Takes
	if !q.HasLife && !q.IsProtocol() {
		if hasBegun, hasEnded := q.Progress(b.log.soFar()); hasBegun && !hasEnded {
			handling = slowHandler
		}
	}
	return min(b.maxSkip(), queue.MinSkip+silence/100+max(0, silence-handling)/5)
}

// isOnlyJobOver reports whether the trial has one job, and its end is the last change.
func (b *Bench) isOnlyJobOver() bool {
	q := b.Queue()
	if len(q.Ends) == 0 || q.Attempts != 1 || b.Jobs() != 1 || b.run.IsDisturbed() {
		return false
	}
	for _, step := range slices.Backward(b.log.soFar()) {
		if step.Changes {
			return step.Name == q.Ends[len(q.Ends)-1]
		}
	}
	return false
}

// maxSkip returns the longest skip that the queue tolerates.
func (b *Bench) maxSkip() time.Duration {
	r, limit := b.run, queue.MaxSkip
	switch q := b.Queue(); {
	case !q.IsProtocol():
		limit = q.MaxSkip
	case !r.IsForeign() && len(r.Journal.Prefixes()) > 0:
		limit = protocolSkip(r.Journal.Lease())
	}
	if r.HasLongPolls() {
		return min(limit, longPollSkip)
	}
	return limit
}

// protocolSkip stays well within the slack of the invariants. A short lease is not worth skipping.
func protocolSkip(lease time.Duration) time.Duration {
	if lease < 5*time.Second {
		return 0
	}
	return min(lease/40, queue.MaxSkip)
}
