package queuetest

// Safety: whether a job may start again, and what its handler does then.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// started records an attempt, and decides what it does. It returns nil for an unknown job.
func (j *judge) started(id string, by crashtable.Actor, now crashtable.Moment) *attempt {
	i := slices.IndexFunc(j.jobs, func(job *job) bool { return job.id == id && job.enqueued.Event != 0 })
	if i < 0 {
		what := fmt.Sprintf("a handler got the job %q, which was not enqueued; the adapter must pass the id on unchanged", id)
		j.run.Add(crashtable.Harm{Outcome: crashtable.Unknown, Invariant: KnownJobs, Subject: "unknown job", What: what})
		return nil
	}
	job := j.jobs[i]
	a := &attempt{Actor: by, job: job, start: now, takes: job.script.takes}
	if job.abandoned || j.finished {
		return a
	}
	a.fails = job.count(failed) < job.script.errors
	if !a.fails {
		a.takes = max(a.takes, job.script.lastTakes)
	}
	j.noteDeaths(now)
	j.resumes(job, now)
	j.noteCapacity(a)
	j.run.Succeeded(a.Process, now.Time)
	job.owedRetry = nil
	a.buffered = j.mayBeBuffered(a)
	earlier := job.attempts
	job.attempts = append(job.attempts, a)
	if job.script.checks {
		j.noteStart(a)
	}
	j.checkEarly(a)
	j.checkCount(job)
	if len(earlier) > 0 && !j.mayBeDuplicated(job) && j.Delivery != AtMostOnce {
		previous := earlier[len(earlier)-1]
		j.run.Exercise(OneNextAttempt)
		j.checkSuccession(a, earlier)
		j.checkRecorded(a, previous)
		if previous.result == running && !a.buffered {
			j.checkKept(previous, a.Process+" has started it too")
		}
		j.awaitStale(a, previous)
	}
	return a
}

func (j *judge) ended(a *attempt, how result, now crashtable.Moment) {
	job := a.job
	if job.abandoned || j.finished {
		return
	}
	j.checkOverlap(job, now)
	j.checkSlots(now)
	a.result = how
	a.end = now
	j.active = max(j.active, now.Time)
	j.checkDrained(a)
	if how == cancelled {
		j.checkKept(a, "its context has ended")
	}
	if a.probes && how == failed && a == job.attempts[len(job.attempts)-1] && j.isOwedRetry(a) {
		job.owedRetry = a
	}
	if stale := job.staleAttempt(); how == cancelled && stale != nil && !a.stale && !j.run.Disturbed(a.Actor, a.start.Time) {
		what := fmt.Sprintf("%s loses %s without any fault; %s had lost the job, and reported late", a.Process, job.id, stale.Process)
		j.add(job, crashtable.Harm{Outcome: crashtable.Unfenced, Invariant: crashtable.Claim(j.Fencing, Fencing), What: what})
	}
	if job.count(succeeded) > 1 {
		j.add(job, crashtable.Harm{Outcome: crashtable.Twice, What: job.id + " was done twice"})
	}
}

// checkFinished judges, at the end, a job that has used up its attempts without a success because
// one of them was cut short. That takes a fault.
func (j *judge) checkFinished(job *job) {
	cutShort := job.count(cancelled) + job.count(died)
	if cutShort == 0 || job.count(succeeded) > 0 || job.script.errors == always || job.closed || job.abandoned {
		return
	}
	disturbed := func(a *attempt) bool { return j.run.Disturbed(a.Actor, a.start.Time) }
	if j.hitsOf(job) > 0 || slices.ContainsFunc(job.attempts, disturbed) {
		j.add(job, crashtable.Harm{Outcome: crashtable.Dropped, What: job.id + " was cut short, and has no attempt left"})
		return
	}
	what := fmt.Sprintf("%s has no attempt left, and its handler was stopped without any fault; it takes %v", job.id, job.script.takes)
	j.add(job, crashtable.Harm{Outcome: crashtable.Lost, Invariant: JobsEnd, What: what})
}

// checkCount judges the number of a job's attempts.
func (j *judge) checkCount(job *job) {
	starts, hits := len(job.attempts), j.run.Hits()
	what := fmt.Sprintf("%s has started %d times", job.id, starts)
	switch {
	case starts > 2*(maxAttempts+len(hits)):
		job.abandoned = true
		j.add(job, crashtable.Harm{Outcome: crashtable.Endless, Invariant: JobsEnd, What: what})
	case j.mayBeDuplicated(job):
	case j.Delivery == AtMostOnce && starts > 1:
		j.add(job, crashtable.Harm{Outcome: crashtable.Twice, Invariant: StartsOnce, What: what})
	case j.MaxAttempts > 0 && starts > j.MaxAttempts:
		// A skewed clock can cost any number of attempts.
		unexplained := starts > j.MaxAttempts+len(hits) && !slices.ContainsFunc(hits, func(h crashtable.Hit) bool { return h.Lasting })
		what += fmt.Sprintf(", and Claims.MaxAttempts is %d", j.MaxAttempts)
		j.add(job, crashtable.Harm{Outcome: crashtable.Extra, Invariant: crashtable.Claim(unexplained, AttemptsAreBounded), What: what})
	}
}

// backToBack is the gap within which a worker goes on with a delivery that it already has.
const backToBack = 100 * time.Millisecond

// mayBeBuffered reports whether an attempt's delivery may have waited in a worker that a fault has
// held up. A broker can push several, and the worker then runs one after the other.
func (j *judge) mayBeBuffered(a *attempt) bool {
	follows := func(e *attempt) bool {
		adjoins := e.Actor == a.Actor && e.end.Event != 0 && a.start.Time-e.end.Time <= backToBack
		return adjoins && (e.buffered || e.stale)
	}
	return j.run.Delayed(a.Process, a.start.Time) ||
		slices.ContainsFunc(j.jobs, func(job *job) bool { return slices.ContainsFunc(job.attempts, follows) })
}

// checkSuccession finds an attempt that nothing has called for: an earlier one is running or has
// succeeded, and no fault has touched that one. The cause is a stale worker's result if there is
// such a worker. Otherwise an attempt has had two successors.
func (j *judge) checkSuccession(a *attempt, earlier []*attempt) {
	i := slices.IndexFunc(earlier, func(e *attempt) bool {
		return (e.result == running || e.result == succeeded) && !j.run.Disturbed(e.Actor, e.start.Time)
	})
	if i < 0 {
		return
	}
	if a.buffered { // its claim may be older than the other attempt
		a.stale = true
		return
	}
	job, state := a.job, "is running it"
	if earlier[i].result == succeeded {
		state = "has done it"
	}
	what := fmt.Sprintf("%s starts %s again, although %s %s without any fault", a.Process, job.id, earlier[i].Process, state)
	if stale := job.staleAttempt(); stale != nil {
		what += fmt.Sprintf("; %s had lost the job, and reported late", stale.Process)
		j.add(job, crashtable.Harm{Outcome: crashtable.Unfenced, Invariant: crashtable.Claim(j.Fencing, Fencing), What: what})
		return
	}
	j.add(job, crashtable.Harm{Outcome: crashtable.Forked, Invariant: crashtable.Claim(j.OneNextAttempt, OneNextAttempt), What: what})
}

// lateResult is how long after the end of a fault the result of a stale worker has arrived.
const lateResult = 2 * time.Second

// awaitStale makes the successor of a stale attempt run until the stale result has arrived, which
// is when that result can do harm. A late error shows as a further attempt. A late success shows
// only if the successor fails, and then gets no retry.
func (j *judge) awaitStale(a, previous *attempt) {
	heldUp := j.run.IsAlive(previous.Actor) && j.run.Delayed(previous.Process, a.start.Time) &&
		j.run.Targeted(previous.Process, a.start.Time)
	if !heldUp || a.job.staleAttempt() != nil {
		return
	}
	previous.stale = true
	a.takes = max(a.takes, min(j.longestJob(), j.run.Calm()+lateResult-a.start.Time))
	j.run.Exercise(NoOverlap)
	j.meetStale(a, previous)
	if !a.fails && !previous.fails && previous.result != cancelled && j.hasAttemptsLeft(a.job) {
		a.fails = true
		a.probes = true
	}
}

// meetStale sees to it that Fencing is exercised. If LongestJob ends the successor before the stale
// result can arrive, it asks for a run with a shorter fault.
func (j *judge) meetStale(a, stale *attempt) {
	switch calm := j.run.Calm(); {
	case !j.Fencing || a.Process == stale.Process || calm < a.start.Time:
	case a.start.Time+a.takes < calm+lateResult/2:
		j.run.TakenOver(stale.Process, a.start.Time)
	case j.hasAttemptsLeft(a.job):
		j.run.Exercise(Fencing)
	}
}

// hasAttemptsLeft is for a job with a stale attempt. The fault behind that has used up no other.
func (j *judge) hasAttemptsLeft(job *job) bool {
	return j.MaxAttempts == 0 || len(job.attempts)+len(j.run.Hits())-1 < j.MaxAttempts
}

// isOwedRetry reports whether only a stale success could keep the queue from retrying a probe.
func (j *judge) isOwedRetry(probe *attempt) bool {
	job := probe.job
	return job.staleAttempt().result == succeeded && !j.run.Disturbed(probe.Actor, probe.start.Time) && j.hasAttemptsLeft(job)
}

// checkOverlap looks for two attempts that have run together for some time. A handler whose context
// has ended takes no time to stop.
func (j *judge) checkOverlap(job *job, now crashtable.Moment) {
	var awake []*attempt
	for _, a := range job.attempts {
		if a.result == running && now.Time-a.start.Time >= time.Millisecond && j.run.IsAwake(a.Actor) {
			awake = append(awake, a)
		}
	}
	if len(awake) < 2 || job.abandoned || j.mayBeDuplicated(job) {
		return
	}
	what := fmt.Sprintf("%s and %s both run %s, and the context of neither has ended", awake[0].Process, awake[1].Process, job.id)
	j.add(job, crashtable.Harm{Outcome: crashtable.Overlap, Invariant: crashtable.Claim(j.NoOverlap, NoOverlap), What: what})
}
