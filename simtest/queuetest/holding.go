package queuetest

// The claims about a job that a worker holds: it does not start early, and neither SIGTERM nor a
// slow network takes it away.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// checkEarly allows for timestamps in whole seconds, and for any fault that may change a clock.
func (j *judge) checkEarly(a *attempt) {
	job := a.job
	early := job.enqueued.Time + job.script.delay - a.start.Time
	if early > time.Second && !slices.ContainsFunc(j.run.Hits(), func(h crashtable.Hit) bool { return h.Global }) {
		what := fmt.Sprintf("%s starts %v before its delay of %v is over", job.id, early.Round(time.Millisecond), job.script.delay)
		j.add(job, crashtable.Harm{Outcome: crashtable.Early, Invariant: NotEarly, What: what})
	}
}

// drainOf returns when an incarnation has got SIGTERM. It reports false unless Drain is claimed,
// and that is the only fault of the run.
func (j *judge) drainOf(a crashtable.Actor) (began time.Duration, ok bool) {
	hits := j.run.Hits()
	if j.Drain == 0 || len(hits) != 1 || hits[0].Kind != faults.Terminate || hits[0].Actor != a || hits[0].Span < j.Drain {
		return 0, false
	}
	return hits[0].At, true
}

// checkDrained judges an attempt that has ended. One that has started after the signal may be
// refused.
func (j *judge) checkDrained(a *attempt) {
	began, ok := j.drainOf(a.Actor)
	if !ok || a.start.Time > began || a.end.Time < began {
		return
	}
	j.run.Exercise(Drains)
	if took := a.end.Time - began; a.isCutShort() && took < j.Drain-crashtable.JustOver {
		what := fmt.Sprintf("%s has stopped %s %v after SIGTERM, and Claims.Drain is %v", a.Process, a.job.id, took.Round(time.Millisecond), j.Drain)
		j.add(a.job, crashtable.Harm{Outcome: crashtable.Aborted, Invariant: Drains, What: what})
	}
}

// checkRecorded finds a job that starts again although a draining worker has finished it. A worker
// that had to give up another job may have had no time left, or may record jobs only in order.
func (j *judge) checkRecorded(a, previous *attempt) {
	began, ok := j.drainOf(previous.Actor)
	if !ok || previous.result != succeeded || previous.end.Time > began+j.Drain-time.Second {
		return
	}
	gaveUp := func(job *job) bool { return slices.ContainsFunc(job.attempts, (*attempt).isCutShort) }
	if !slices.ContainsFunc(j.jobs, gaveUp) {
		what := fmt.Sprintf("%s starts %s again: %s has done it, but has not recorded that after SIGTERM", a.Process, a.job.id, previous.Process)
		j.add(a.job, crashtable.Harm{Outcome: crashtable.Aborted, Invariant: Drains, What: what})
	}
}

// checkKept is called when a running attempt has lost its job, in the way that how says. The harm
// of a stale worker belongs to Fencing.
func (j *judge) checkKept(a *attempt, how string) {
	if j.KeepsJobs && j.run.IsHealthy(a.Actor, a.start.Time) && !j.mayBeDuplicated(a.job) && !j.hasStaleRival(a) {
		what := fmt.Sprintf("%s is healthy, but loses %s: %s", a.Process, a.job.id, how)
		j.add(a.job, crashtable.Harm{Outcome: crashtable.Evicted, Invariant: KeepsJobs, What: what})
	}
}

func (j *judge) hasStaleRival(a *attempt) bool {
	return slices.ContainsFunc(a.job.attempts, func(other *attempt) bool { return other.stale && other != a })
}
