package bench

// When a trial ends. A foreign queue does not show its pending jobs, so a trial waits until the
// workers have been still for longer than a lease, and goes on while the data lacks something.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// missingTime is how long, beyond ten leases, missing data may take to arrive. A queue may have
// other leases than that of a job, such as a leader's.
const missingTime = 10 * time.Second

// minQuiet lets the last writes of a job arrive.
const minQuiet = 300 * time.Millisecond

// patience is how long a trial waits for something that should happen. If that costs little, it
// waits out a backoff of minutes too.
func (b *Bench) patience() time.Duration {
	return b.run.RecoveryLimit() - rig.SettleTime + missingTime + 10*b.sweepTime()
}

// sweepTime is a silence that outlasts a sweep once a minute. It is zero in real time, and shorter
// for a queue that tolerates only small skips.
func (b *Bench) sweepTime() time.Duration {
	if !b.run.Skips() {
		return 0
	}
	return min(70*time.Second, 40*b.maxSkip())
}

// QuietTime is how long the workers of a foreign queue must be still for a trial to end.
func (b *Bench) QuietTime() time.Duration { return max(b.run.Lease()*3/2, b.sweepTime()) }

// awaitData waits until the service has stopped writing, and reports whether that happened in time.
// The protocol's deliveries have settled by then, so only a stale handler can still write.
func (b *Bench) awaitData(trial *rows.Trial, since time.Duration) (settled bool, err error) {
	r := b.run
	if !r.IsForeign() {
		if len(r.WrittenSources()) > 0 {
			_, err = b.awaitQuiet(r.Lease()/4, 2*r.Lease())
		}
		return true, err
	}
	span := b.QuietTime()
	if trial.Experiment.OnlyFor != "" { // its data is not judged
		span = minQuiet
	}
	deadline := r.Now() + r.RecoveryLimit() + 10*b.sweepTime() + time.Duration(trial.Events)*time.Second
	for {
		isQuiet, err := b.awaitQuiet(span, deadline-r.Now())
		if err != nil || !isQuiet {
			return false, err
		}
		last := b.log.times().active
		patience, err := b.patienceAfterQuiet(trial, last > since)
		if err != nil {
			return false, err
		}
		resumed, err := r.Wait(patience, func() bool { return b.log.times().active > last })
		if err != nil || !resumed {
			return trial.IsComplete != nil || last > since, err // the comparison says what is missing
		}
	}
}

// patienceAfterQuiet returns how long to wait for more work. It is zero if nothing is missing.
func (b *Bench) patienceAfterQuiet(trial *rows.Trial, hasWorked bool) (time.Duration, error) {
	hasFailuresLeft := trial.Experiment.EveryTime && b.stage.Load().hasFailuresLeft()
	if hasFailuresLeft && !trial.Patient {
		return max(b.run.Lease(), b.sweepTime()), nil // the queue may have given up
	}
	if trial.IsComplete != nil {
		data, err := b.listData()
		if err != nil || trial.IsComplete(data) {
			return 0, err
		}
		return b.patience(), nil
	}
	switch _, hasEnded := b.Queue().Progress(b.log.soFar()); {
	case hasFailuresLeft:
		return b.patience(), nil
	case !hasWorked:
		return b.run.RecoveryLimit() + b.sweepTime(), nil
	case hasEnded:
		return 0, nil
	}
	return missingTime + b.sweepTime(), nil // a slow handler may still run
}

// TakeoverLimit is the longest lease that can be measured.
func (b *Bench) TakeoverLimit() time.Duration {
	limit := rig.SettleTime
	if b.run.Skips() {
		limit = 2 * time.Hour
	}
	return max(limit, 2*b.service.Queue.Lease())
}

// awaitTakeover waits until another worker has the job of the one that has had the fault.
func (b *Bench) awaitTakeover(report func(took time.Duration)) error {
	var took time.Duration
	began := time.Now()
	_, err := b.run.Wait(b.TakeoverLimit(), func() bool {
		took = b.Queue().Takeover(b.log.soFar())
		return took > 0 || (b.run.Skips() && time.Since(began) > 2*rig.SettleTime) // the workers may never be idle
	})
	if took > 0 {
		report(took)
	}
	return err
}

// awaitQuiet waits for a span without a write, a call, a fault or a starting worker. The workers
// make no progress in a stall, so stalls lengthen the span, up to a limit. A job or a worker that
// goes in circles without any fault ends the wait early.
func (b *Bench) awaitQuiet(span, timeout time.Duration) (inTime bool, err error) {
	const maxFactor = 5
	r, isSample, isLooping := b.run, b.trial.Load().Name == rows.NoFault, false
	since, stalledBefore := r.Now(), r.AllStalls()
	inTime, err = r.Wait(timeout+maxFactor*span, func() bool {
		times := b.log.times()
		last := max(times.active, times.injected)
		if r.IsDisturbed() || r.UnreadyWorker() != nil {
			last = r.Now()
		}
		if last > since {
			since = last
			stalledBefore = r.AllStalls()
			isLooping = isSample && (b.log.soFar().IsLooping() || b.log.soFar().Restarting() != "")
		}
		return isLooping || r.Now()-since >= min(span+r.AllStalls()-stalledBefore, maxFactor*span)
	})
	return inTime && !isLooping, err
}
