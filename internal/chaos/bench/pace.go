package bench

// How far a bench skips. A timer that falls into a skip fires at its end, so skips begin small
// after each step of a job, and grow with the silence: a timer is late by a part of its own length,
// and ten minutes take about fifty skips.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

const (
	// longPollSkip keeps the reply to a wait on a change stream within the timeout of its client.
	longPollSkip = 2 * time.Second
	// slowHandler is the longest silence of a handler that gets small skips.
	slowHandler = 10 * time.Minute
	// idleSkip bounds the skips of the control without a job, in which no timer needs to be on
	// time.
	idleSkip = 25 * time.Minute
)

// Skips reports whether the bench skips idle time.
func (b *Bench) Skips() bool { return b.run.Skips() && b.maxSkip() > 0 }

// pace implements rig.Rig.Pace.
func (b *Bench) pace() time.Duration {
	limit := b.maxSkip()
	if !b.run.Skips() || limit == 0 {
		return 0
	}
	q, now, last := b.Queue(), b.run.Now(), b.log.times()
	silence := now - last.stepped
	if b.isIdling && limit == queue.MaxSkip {
		return min(idleSkip, queue.MinSkip+silence)
	}
	handling := min(2*q.Takes, slowHandler) // a live worker may hold a job for so long
	if !q.HasLife {
		handling = min(100*q.MaxSkip, slowHandler)
	}
	growth, needsLeader := silence/5, true
	switch kind, _ := b.trial.Load().Fault(); {
	case b.isOver(last): // nothing can be late
		growth = max(q.Takeover/4, min(q.Lease/100, time.Second)) + silence*3/2
		handling = 0
		needsLeader = false
	case b.isUnattended(last) && last.injected >= last.active && (kind == faults.Crash || kind == faults.Freeze):
		growth = max(q.Takeover/8, silence/2) // a control has measured when its next attempt comes
		handling = 0
		needsLeader = silence > q.Takeover/2
	case b.isUnattended(last): // only its next attempt can be late
		growth = min(q.Lease/100, time.Second) + silence/2
		handling = 0
	case q.NeedsSmallSkips && silence < handling:
		growth = silence / 100
	case q.Renewal > 0 && last.isHeld: // the job depends on its own lease, and on no idle worker's
		if last.injected < last.active {
			growth = max(growth, q.Renewal/4)
		}
		handling = 0
		needsLeader = silence > q.Takes
	}
	skip := min(limit, queue.MinSkip+max(growth, last.beat/3))
	// A long skip costs idle workers their leases, such as a leader's. So it comes only while no
	// handler can be running, and now and then a calm time follows in which they get them back.
	if now-b.pacedAt > 2*q.MaxSkip && now-b.calmUntil > silence/2 && needsLeader {
		b.calmDown()
	}
	b.pacedAt = now
	if silence < handling || now < b.calmUntil || skip < 2*q.MaxSkip {
		return min(skip, q.MaxSkip)
	}
	return skip
}

// calmDown begins a calm time, and returns its length: three periods of the idle workers' most
// frequent write. One may pass before an election, and another before the new leader is at work.
func (b *Bench) calmDown() (span time.Duration) {
	if q := b.Queue(); b.Skips() && q.MaxSkip < queue.MaxSkip {
		span = 6 * q.MaxSkip
	}
	b.calmUntil = b.run.Now() + span
	return span
}

// isOver reports whether the last step of each job has come, and nothing since.
func (b *Bench) isOver(last lastTimes) bool {
	life := b.Queue().Life
	if len(life) == 0 || b.run.IsDisturbed() {
		return false
	}
	final := life[len(life)-1].Name
	return last.name == final && last.count >= life.CountOf(final)*b.Jobs()
}

// isUnattended reports whether no handler runs, or none that a skip could stretch. The lease must
// be known, since it would be measured too long.
func (b *Bench) isUnattended(last lastTimes) bool {
	const instant = 250 * time.Millisecond
	q := b.Queue()
	if !q.HasLease || len(q.Life) == 0 || last.isHeld {
		return false
	}
	return q.Takes < instant || (b.Jobs() == 1 && q.Life.CountOf(q.Life[0].Name) == 1)
}

// maxSkip returns the longest skip that the workers tolerate.
func (b *Bench) maxSkip() time.Duration {
	r, limit := b.run, queue.MaxSkip
	if !r.IsForeign() && len(r.Journal.Prefixes()) > 0 {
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
