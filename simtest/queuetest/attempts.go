package queuetest

// What a handler does. It adapts to the run, so that a bug gets its chance to do harm.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

type attempt struct {
	// hold is nil if the run has lost interest in the job.
	hold  *history.Hold
	job   *job
	takes time.Duration
	fails bool
}

// started records an attempt, and decides what it does. It returns nil for an unknown job.
func (d *driver) started(id string, by crashtable.Actor) *attempt {
	i := slices.IndexFunc(d.jobs, func(job *job) bool { return job.Name == id && job.op.Submitted.IsSet() })
	if i < 0 {
		if len(d.run.Key(id).Holds) == 0 { // its retries would count as progress
			d.run.End(d.run.Begin(history.Entry{Key: id, Actor: by}), history.Failed)
		}
		return nil
	}
	job := d.jobs[i]
	a := &attempt{job: job, takes: job.script.takes}
	endless := job.Abandoned != history.Open && len(job.Holds) > history.EndlessAttempts
	if endless || d.run.Closing {
		return a
	}
	a.fails = job.Count(history.Failed) < job.script.errors
	if !a.fails {
		a.takes = max(a.takes, job.script.lastTakes)
	}
	a.hold = d.run.Begin(history.Entry{Key: id, Actor: by})
	d.active = max(d.active, d.run.Now)
	d.run.Succeeded(by.Process)
	if job.IsOfCheckup() {
		d.noteStart(a)
	}
	if len(job.Holds) > 1 && !job.MayBeDuplicated() && d.Delivery != AtMostOnce {
		d.run.Exercise(OneNextAttempt)
	}
	if d.run.Replaces(a.hold) {
		d.awaitStale(a, job.Holds[len(job.Holds)-2])
	}
	d.failing[a.hold] = a.fails
	return a
}

func (d *driver) ended(a *attempt, how history.Result) {
	if a.hold != nil {
		d.run.End(a.hold, how)
		d.active = max(d.active, d.run.Now)
	}
}

// lateResult is how long after the end of a fault the result of a stale worker has arrived.
const lateResult = 2 * time.Second

// awaitStale makes the successor of a stale attempt run until the stale result has arrived, which
// is when that result can do harm. A late error shows as a further attempt. A late success shows
// only if the successor fails, and then gets no retry.
func (d *driver) awaitStale(a *attempt, stale *history.Hold) {
	a.takes = max(a.takes, min(d.longestJob(), d.run.Over()+lateResult-d.run.Now))
	d.run.Exercise(NoOverlap)
	d.meetStale(a, stale)
	if !d.failing[stale] && stale.Result != history.Cancelled && d.run.HasAttemptsLeft(a.job.Key) {
		a.fails = true
	}
}

// meetStale sees to it that Fencing is exercised. If LongestJob ends the successor before the stale
// result can arrive, it asks for a run with a shorter fault.
func (d *driver) meetStale(a *attempt, stale *history.Hold) {
	switch over := d.run.Over(); {
	case !d.Fencing || a.hold.Process == stale.Process || over < d.run.Now:
	case d.run.Now+a.takes < over+lateResult/2:
		d.run.TakenOver(stale.Process)
	case d.run.HasAttemptsLeft(a.job.Key):
		d.run.Exercise(Fencing)
	}
}

// lingerFor returns how much longer a handler goes on before it asks again. It stays while a job
// waits that the workers have room for, so that this job's deadline can pass while they are busy.
func (d *driver) lingerFor(a *attempt) time.Duration {
	waits := func(job *job) bool { return d.run.Awaits(job.Key) && d.run.HasRoom(job.Key) }
	if a.hold == nil || d.run.Closing || !slices.ContainsFunc(d.jobs, waits) {
		return 0
	}
	limit := d.LongestJob
	if limit == 0 {
		limit = 4 * d.Recovery
	}
	return min(d.run.Tick(), a.hold.Begin.Time+limit-d.run.Now)
}
