package player

// When a trial ends. A foreign queue does not show its pending jobs, so a trial waits until the
// workers have been still for longer than a lease, and goes on while the data lacks something.

import "time"

// missingTime is how long, beyond ten leases, missing data may take to arrive. A queue may have
// other leases than that of a job, such as a leader's.
const missingTime = 10 * time.Second

// patience is how long a trial waits for something that should happen.
func (r *run) patience() time.Duration { return r.recoveryLimit() - settleTime + missingTime }

// awaitData waits until the service has stopped writing, and reports whether that happened in time.
// The protocol's deliveries have settled by then, so only a stale handler can still write.
func (r *run) awaitData(trial *Trial, since time.Duration) (settled bool, err error) {
	if !r.record.isForeign() {
		if len(r.writtenSources()) > 0 {
			_, err = r.awaitQuiet(r.lease()/4, 2*r.lease())
		}
		return true, err
	}
	span := r.lease() * 3 / 2
	if trial.experiment.onlyFor != nil { // its data is not judged
		span = minQuiet
	}
	deadline := time.Now().Add(r.recoveryLimit() + time.Duration(trial.Events)*time.Second)
	for {
		isQuiet, err := r.awaitQuiet(span, time.Until(deadline))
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
		return r.lease(), nil // the queue may have given up
	}
	if trial.IsComplete == nil {
		switch {
		case trial.Patient && r.stage.Load().hasFailuresLeft():
			return r.patience(), nil
		case !hasWorked:
			return r.recoveryLimit(), nil
		case r.record.hasEndedJob():
			return 0, nil
		}
		return missingTime, nil // a slow handler may still run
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

// awaitTakeover waits until another worker has the job of the one that has had the fault.
func (r *run) awaitTakeover(report func(took time.Duration)) error {
	var took time.Duration
	_, err := r.wait(settleTime, func() bool {
		took = r.life().takeover(r.record.traceSoFar())
		return took > 0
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
