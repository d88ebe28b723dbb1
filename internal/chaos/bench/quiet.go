package bench

// When a trial ends. A foreign queue does not show its pending jobs, so a trial waits until no job
// has moved for longer than a lease, and goes on while the data lacks something.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// minQuiet lets the last writes of a job arrive.
const minQuiet = 300 * time.Millisecond

// longestSilence is how long a handler may show nothing.
const longestSilence = 2 * time.Hour

// Horizon is how long a job may be silent before it counts as over. It is also the longest lease
// that can be measured. Each skip costs time, so a queue that tolerates only small ones gets less.
func (b *Bench) Horizon() time.Duration {
	const inRealTime, maxSkips = 10 * time.Second, 300
	if !b.Skips() {
		return inRealTime
	}
	return min(b.longestLease(), maxSkips*b.maxSkip())
}

// longestLease is what a table waits for. Queues on Redis and PostgreSQL have leases of up to four
// hours by default.
func (b *Bench) longestLease() time.Duration {
	if len(b.run.Servers) > 0 {
		return 6 * time.Hour
	}
	return longestSilence
}

// TakeoverLimit is how long a trial waits for a lease that is not known yet.
func (b *Bench) TakeoverLimit() time.Duration {
	limit := rig.SettleTime
	if b.Skips() {
		limit = b.longestLease()
	}
	return max(limit, 2*b.service.Queue.Lease())
}

// patience is how long a trial waits for something that should happen. A queue may have other
// leases than that of a job, such as a leader's.
func (b *Bench) patience() time.Duration {
	return b.run.RecoveryLimit() - rig.SettleTime + b.Horizon()
}

// sweepTime is a silence that outlasts a sweep once a minute. It is zero in real time, and shorter
// for a queue that tolerates only small skips.
func (b *Bench) sweepTime() time.Duration {
	if !b.run.Skips() {
		return 0
	}
	return min(70*time.Second, 40*b.maxSkip())
}

// linger is a wait that also ends after a real time, since the workers may never be idle.
func (b *Bench) linger(span, realTime time.Duration, until func() bool) (err error) {
	began := time.Now()
	_, err = b.run.Wait(span, func() bool { return until() || (b.Skips() && time.Since(began) > realTime) })
	return err
}

// awaitRest waits until the jobs of a foreign queue have come to rest, and reports whether that
// happened in time.
func (b *Bench) awaitRest(trial *rows.Trial) (settled bool, err error) {
	r, q := b.run, b.Queue()
	limit := r.RecoveryLimit() + 2*b.patience() + b.TakeoverLimit() + time.Duration(2*rows.MaxAttempts+trial.Events)*(q.Takes+time.Second)
	for deadline := r.Now() + limit; ; {
		span := max(max(r.Lease(), b.log.soFar().Takeover(q.IsTakeover), q.Takes)*3/2, b.sweepTime())
		if trial.Experiment.OnlyFor != "" { // its data is not judged
			span = minQuiet
		}
		isQuiet, err := b.awaitQuiet(trial, span, deadline-r.Now())
		if err != nil || !isQuiet {
			return false, err
		}
		last := b.log.times().active
		patience, err := b.patienceAfterQuiet(trial)
		if err != nil {
			return false, err
		}
		hasResumed := func() bool { return b.log.times().active > last }
		if err := b.linger(patience, 2*rig.SettleTime, hasResumed); err != nil {
			return false, err
		}
		// A timer that the last skip has made due fires only now, or once there is a leader again.
		if err := b.linger(max(b.calmDown(), minQuiet), 2*rig.SettleTime, hasResumed); err != nil {
			return false, err
		}
		if hasResumed() {
			continue
		}
		if waited := r.Now() - last; trial.IsComplete != nil && waited < min(patience, b.Horizon()) {
			b.cutShort = fmt.Sprintf("the job has not ended, but only %v of %v could be skipped, since the workers or the machine were busy",
				waited.Round(time.Second), b.Horizon())
		}
		return true, nil // the comparison says what is missing
	}
}

// patienceAfterQuiet returns how long to wait for more work. It is zero if nothing is missing.
func (b *Bench) patienceAfterQuiet(trial *rows.Trial) (time.Duration, error) {
	q, work := b.Queue(), len(b.log.soFar().Work())
	if trial.IsComplete == nil {
		silence := min(b.Horizon(), longestSilence) // no lease has to expire
		switch {
		case work == 0:
			return max(rig.SettleTime, silence), nil
		case !q.HasLife || work < len(q.Life):
			return silence, nil
		}
		return 0, nil
	}
	data, err := b.listData()
	switch {
	case err != nil || trial.IsComplete(data):
		return 0, err
	case !q.HasLease:
		return b.TakeoverLimit(), nil
	}
	return b.patience(), nil
}

// awaitQuiet waits for a span without a write, a call, a fault or a starting worker. The workers
// make no progress in a stall, so stalls lengthen the span, up to a limit. A job or a worker that
// goes in circles ends the wait early.
func (b *Bench) awaitQuiet(trial *rows.Trial, span, timeout time.Duration) (inTime bool, err error) {
	const maxFactor = 5
	r, isLooping := b.run, false
	since, stalledBefore := r.Now(), r.AllStalls()
	checked := time.Duration(0)
	inTime, err = r.Wait(timeout+maxFactor*span, func() bool {
		times := b.log.times()
		last := max(times.active, times.injected)
		if last > checked || r.UnreadyWorker() != nil {
			checked = last
			isLooping = b.isLooping(trial)
		}
		if r.IsDisturbed() || r.UnreadyWorker() != nil {
			last = r.Now()
		}
		if last > since {
			since = last
			stalledBefore = r.AllStalls()
		}
		return isLooping || r.Now()-since >= min(span+r.AllStalls()-stalledBefore, maxFactor*span)
	})
	return inTime && !isLooping, err
}

// isLooping reports whether a trial's jobs will hardly ever end.
func (b *Bench) isLooping(trial *rows.Trial) bool {
	const maxSteps, maxRepeats = 2000, 100
	trace, q := b.log.soFar(), b.Queue()
	limit := maxSteps
	if q.HasLife {
		limit = maxRepeats * (len(q.Life) + 1) * trial.Jobs()
	}
	refusals := 0 // of a reused key, after which nothing is judged
	for _, step := range trace {
		if step.ReusesKey {
			refusals++
		}
	}
	return b.log.times().steps > limit || refusals > 2*rows.MaxAttempts*trial.Jobs() ||
		(trial.IsAlone && trace.Restarting() != "") || (trial.EndsAtRetry && trace.Retried() != nil)
}
