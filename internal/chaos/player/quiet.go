package player

// When a trial ends. A foreign queue does not show its pending jobs, so a trial waits until the
// workers have been still for longer than a lease, and goes on while the data lacks something.

import "time"

// missingTime is how long, beyond ten leases, missing data may take to arrive. A queue may have
// other leases than that of a job, such as a leader's.
const missingTime = 10 * time.Second

// patience is how long a trial waits for something that should happen. If that costs little, it
// waits out a backoff of minutes too.
func (r *run) patience() time.Duration {
	return r.recoveryLimit() - settleTime + missingTime + 10*r.sweepTime()
}

// sweepTime is a silence that outlasts a sweep once a minute. It is zero in real time, and shorter
// for a queue that tolerates only small skips.
func (r *run) sweepTime() time.Duration {
	if !r.skips() {
		return 0
	}
	_, limit := r.record.pace()
	return min(70*time.Second, 40*limit)
}

// QuietTime is how long the workers of a foreign queue must be still for a trial to end.
func (b *Bench) QuietTime() time.Duration { return b.run.quietTime() }

func (r *run) quietTime() time.Duration { return max(r.lease()*3/2, r.sweepTime()) }

// awaitData waits until the service has stopped writing, and reports whether that happened in time.
// The protocol's deliveries have settled by then, so only a stale handler can still write.
func (r *run) awaitData(trial *Trial, since time.Duration) (settled bool, err error) {
	if !r.record.isForeign() {
		if len(r.writtenSources()) > 0 {
			_, err = r.awaitQuiet(r.lease()/4, 2*r.lease())
		}
		return true, err
	}
	span := r.quietTime()
	if trial.experiment.onlyFor != nil { // its data is not judged
		span = minQuiet
	}
	deadline := r.clock.Now().Add(r.recoveryLimit() + 10*r.sweepTime() + time.Duration(trial.Events)*time.Second)
	for {
		isQuiet, err := r.awaitQuiet(span, -r.since(deadline))
		if err != nil || !isQuiet {
			return false, err
		}
		last := r.record.lastActivity()
		patience, err := r.patienceAfterQuiet(trial, last > since)
		if err != nil {
			return false, err
		}
		resumed, err := r.wait(patience, func() bool { return r.record.lastActivity() > last })
		if err != nil || !resumed {
			return trial.IsComplete != nil || last > since, err // the comparison says what is missing
		}
	}
}

// minQuiet lets the last writes of a job arrive.
const minQuiet = 300 * time.Millisecond

// patienceAfterQuiet returns how long to wait for more work. It is zero if nothing is missing.
func (r *run) patienceAfterQuiet(trial *Trial, hasWorked bool) (time.Duration, error) {
	if trial.experiment.everyTime && !trial.Patient && r.stage.Load().hasFailuresLeft() {
		return max(r.lease(), r.sweepTime()), nil // the queue may have given up
	}
	if trial.IsComplete == nil {
		switch {
		case trial.Patient && r.stage.Load().hasFailuresLeft():
			return r.patience(), nil
		case !hasWorked:
			return r.recoveryLimit() + r.sweepTime(), nil
		case r.record.hasEndedJob():
			return 0, nil
		}
		return missingTime + r.sweepTime(), nil // a slow handler may still run
	}
	data, err := r.listData()
	if err != nil {
		return 0, err
	}
	if trial.IsComplete(data) {
		return 0, nil
	}
	return r.patience(), nil
}

// TakeoverLimit is the longest lease that can be measured, with or without skipping idle time.
func TakeoverLimit(skips bool) time.Duration {
	if skips {
		return 2 * time.Hour
	}
	return settleTime
}

// awaitTakeover waits until another worker has the job of the one that has had the fault.
func (r *run) awaitTakeover(report func(took time.Duration)) error {
	var took time.Duration
	began := time.Now()
	_, err := r.wait(TakeoverLimit(r.skips()), func() bool {
		took = r.life().takeover(r.record.traceSoFar())
		return took > 0 || time.Since(began) > 2*settleTime // the workers may never be idle
	})
	if took > 0 {
		report(took)
	}
	return err
}

// awaitQuiet waits for a span without a write, a call, a fault or a starting worker. The workers
// make no progress in a stall, so stalls lengthen the span, up to a limit.
func (r *run) awaitQuiet(span, timeout time.Duration) (inTime bool, err error) {
	const maxFactor = 5
	since, stalledBefore := r.record.now(), r.stalled.Load()
	return r.wait(timeout+maxFactor*span, func() bool {
		last := max(r.record.lastActivity(), r.record.lastFault())
		if r.activeFaults.Load() > 0 || r.unreadyWorker(true) != nil {
			last = r.record.now()
		}
		if last > since {
			since = last
			stalledBefore = r.stalled.Load()
		}
		stalls := time.Duration(r.stalled.Load() - stalledBefore)
		return r.record.now()-since >= min(span+stalls, maxFactor*span)
	})
}

// noteActivity records that a worker has worked on a job.
func (r *record) noteActivity() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.activeAt = r.now()
}

func (r *record) lastActivity() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.activeAt
}

func (r *record) lastFault() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.injectedAt
}
