package queuetest

// Whether the workers have room for a job. Only then is the queue to blame if the job waits.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// running lists the attempts whose handlers have not ended.
func (j *judge) running() []*attempt {
	var all []*attempt
	for _, job := range j.jobs {
		for _, a := range job.attempts {
			if a.result == running && !job.abandoned {
				all = append(all, a)
			}
		}
	}
	return all
}

// load counts the handlers that an incarnation has been running since a time, or longer.
func (j *judge) load(of crashtable.Actor, since time.Duration) int {
	load := 0
	for _, a := range j.running() {
		if a.Actor == of && a.start.Time <= since {
			load++
		}
	}
	return load
}

// noteCapacity learns from a start that a worker fetches while so many of its handlers are running.
// Those that have only just started say nothing: it may wait for a whole batch to end.
func (j *judge) noteCapacity(a *attempt) {
	if !j.run.Disturbed(a.Actor, a.start.Time) { // or else a handler may be running without its slot
		j.capacity = max(j.capacity, 1+j.load(a.Actor, a.start.Time-backToBack))
	}
}

// hasRoom reports whether every worker is known to be able to start a job. One worker with room is
// not enough: it may be a standby, or a full one may have prefetched the job. Without the claim
// Slots, the job must also have run beside the others before, since a queue may keep them in order.
func (j *judge) hasRoom(job *job, now time.Duration) bool {
	return !slices.ContainsFunc(j.running(), func(a *attempt) bool {
		switch load := j.load(a.Actor, now); {
		case j.scene == nil, a.job == job:
			return true
		case j.Slots > 0:
			return load >= j.Slots
		default:
			return load >= j.capacity || !job.ranBeside(a.job)
		}
	})
}

// ranBeside reports whether the first attempts of two jobs have run at once.
func (j *job) ranBeside(other *job) bool {
	if len(j.attempts) == 0 {
		return false
	}
	a, b := j.attempts[0], other.attempts[0]
	return a.wasRunningAt(b.start) || b.wasRunningAt(a.start)
}

func (a *attempt) wasRunningAt(m crashtable.Moment) bool {
	return a.start.Event <= m.Event && (a.result == running || m.Time < a.end.Time)
}

// lingerFor returns how much longer a handler goes on before it asks again. It stays while a job
// waits that the workers have room for, so that this job's deadline can pass while they are busy.
func (j *judge) lingerFor(a *attempt, now time.Duration) time.Duration {
	waits := func(job *job) bool { return j.awaits(job) && j.hasRoom(job, now) }
	if j.finished || !slices.ContainsFunc(j.jobs, waits) {
		return 0
	}
	limit := j.LongestJob
	if limit == 0 {
		limit = 4 * j.Recovery
	}
	return min(j.run.Tick(), a.start.Time+limit-now)
}

// checkSlots looks for a worker that has run too many handlers together for some time.
func (j *judge) checkSlots(now crashtable.Moment) {
	if j.Slots == 0 {
		return
	}
	for _, a := range j.running() {
		if load := j.load(a.Actor, now.Time-time.Millisecond); load > j.Slots && j.run.IsAwake(a.Actor) {
			what := fmt.Sprintf("%s runs %d jobs at once, and Claims.Slots is %d", a.Process, load, j.Slots)
			j.run.Add(crashtable.Harm{Outcome: crashtable.Crowded, Invariant: HasItsSlots, Subject: a.Process, What: what})
		}
	}
}
