package queuetest

// Convergence: the judge releases the jobs, and says when one is overdue.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

const (
	// startUp is when the first job is released.
	startUp = 5 * time.Second
	// gap separates two jobs, so that the calls which finish one are not taken for those of the
	// next.
	gap = 3 * time.Second
	// producerRestart is how long the producer is down after an error of Enqueue.
	producerRestart = time.Second
)

// judge is the state of one run. See crashtable.Run for who may touch it.
type judge struct {
	Claims
	run   *crashtable.Run
	scene *scene // nil for the sequence
	jobs  []*job
	// began is when the scene releases its own first job. It is 0 during the lead-in.
	began time.Duration
	// number is that of the last job.
	number int
	// active is when a job last made progress.
	active time.Duration
	// idle is when the last job of the scene or the sequence had been over for a gap.
	idle crashtable.Moment
	// capacity is how many jobs a worker has been seen to have room for.
	capacity int
	// workBegan is when each worker has first called Work.
	workBegan map[string]crashtable.Moment
	checkup   checkup
	finished  bool
}

func newJudge(claims Claims) *judge {
	return &judge{Claims: claims, workBegan: map[string]crashtable.Moment{}, checkup: checkup{peak: map[string]int{}}}
}

// release numbers the jobs in their order. Only the jobs of a scene may have the numbers of the
// sequence, since the user's own checks may name those.
func (j *judge) release(s script, now crashtable.Moment) *job {
	if s.checks {
		j.number = max(j.number, len(j.sequence()))
	}
	j.number++
	released := &job{id: fmt.Sprint("job-", j.number), script: s, released: now.Time}
	j.jobs = append(j.jobs, released)
	j.active = now.Time
	return released
}

// toEnqueue returns the first job that the queue has yet to accept, or nil.
func (j *judge) toEnqueue() *job {
	i := slices.IndexFunc(j.jobs, func(job *job) bool { return job.accepted.Event == 0 && !job.abandoned })
	if i < 0 || j.finished {
		return nil
	}
	return j.jobs[i]
}

func (j *judge) enqueuing(job *job, now crashtable.Moment) {
	if job.enqueued.Event == 0 {
		job.enqueued = now
	} else {
		job.mayBeDuplicated = true
	}
}

func (j *judge) accepted(job *job, now crashtable.Moment) {
	job.mayBeDuplicated = j.mayBeDuplicated(job)
	job.accepted = now
	j.noteWait(j.run.Waited(j.active, now.Time), false)
	j.active = max(j.active, now.Time)
}

// mayBeDuplicated also covers a client that repeats a command inside one call of Enqueue.
func (j *judge) mayBeDuplicated(job *job) bool {
	if job.mayBeDuplicated || job.accepted.Event != 0 {
		return job.mayBeDuplicated
	}
	return slices.ContainsFunc(j.run.Hits(), func(h crashtable.Hit) bool {
		delays := h.End >= job.enqueued.Time || (h.Lasting && h.Kind != faults.SetClock)
		return delays && (h.Process == producer || h.Global)
	})
}

// resumes is called when an attempt of a job starts. The first after a fault is the job's recovery,
// if the job was there while the fault was active.
func (j *judge) resumes(job *job, now crashtable.Moment) {
	since := max(j.active, job.due())
	if len(job.attempts) > 0 {
		since = job.attempts[len(job.attempts)-1].end.Time
	}
	wasHit := len(j.run.Hits()) > 0 && !job.resumed && !job.script.checks && job.released <= j.run.Calm()
	j.noteWait(j.run.Waited(since, now.Time), wasHit)
	job.resumed = job.resumed || wasHit
	j.active = max(j.active, now.Time)
}

// noteWait also takes a wait for a recovery if only the patience of a second run has allowed it.
func (j *judge) noteWait(waited time.Duration, recovers bool) {
	if recovers || (j.run.IsPatient() && waited > j.Recovery) {
		j.run.Recovered = max(j.run.Recovered, waited)
	}
}

// step is called at each tick, and reports whether the run is over.
func (j *judge) step(now crashtable.Moment) bool {
	j.noteDeaths(now)
	for _, job := range j.jobs {
		j.checkOverlap(job, now)
	}
	j.checkSlots(now)
	j.releaseDue(now)
	j.addSpare(now)
	pending := len(j.running()) > 0
	for _, job := range j.jobs {
		if j.awaits(job) {
			j.checkDeadline(job, now)
			pending = true
		}
	}
	if pending {
		return false
	}
	j.finished = j.goOn(now)
	if j.finished {
		for _, job := range j.jobs {
			j.checkFinished(job)
		}
	}
	return j.finished
}

// noteDeaths ends the attempts of dead workers.
func (j *judge) noteDeaths(now crashtable.Moment) {
	for _, job := range j.jobs {
		for _, a := range job.attempts {
			if a.result == running && !j.run.IsAlive(a.Actor) {
				a.result = died
				a.end.Time = j.run.DiedAt(a.Actor)
				j.active = max(j.active, now.Time-j.run.Tick())
				j.checkDrained(a)
			}
		}
	}
}

// releaseDue releases the jobs of a scene at their times, whatever has become of the others.
func (j *judge) releaseDue(now crashtable.Moment) {
	if j.began == 0 {
		return
	}
	for _, s := range j.scene.jobs[len(j.staged()):] {
		if now.Time >= j.began+s.after {
			j.release(s, now)
		}
	}
}

// leadOn releases the next job of the lead-in, or begins the scene after the last.
func (j *judge) leadOn(now crashtable.Moment) {
	if leadIn := j.leadIn(); len(j.jobs) < len(leadIn) {
		j.release(leadIn[len(j.jobs)], now)
		return
	}
	j.began = max(now.Time, startUp+j.scene.age)
	j.releaseDue(now)
}

// goOn is called while no job runs or waits, and reports whether the run is over. After the last
// job it waits for duplicates.
func (j *judge) goOn(now crashtable.Moment) (done bool) {
	switch {
	case now.Time < max(startUp, j.active+gap):
		return false
	case j.run.Checkup.Event != 0:
		return j.nextRound(now)
	case j.scene == nil:
		return j.releaseNext(now)
	case j.began == 0 && len(j.scene.jobs) > 0:
		j.leadOn(now)
		return false
	case len(j.staged()) < len(j.scene.jobs):
		return false
	case j.idle.Event == 0:
		j.idle = now
		return false
	case now.Time <= j.run.Calm(), len(j.jobs) > 0 && !j.run.IsQuiet(j.active, now.Time):
		return false
	}
	return j.nextRound(now)
}

// releaseNext releases the next job of the sequence, and reports whether none is left. After those
// it releases later jobs, until no fault has hit one.
func (j *judge) releaseNext(now crashtable.Moment) (done bool) {
	next, sequence := later, j.sequence()
	switch last := len(j.jobs) - 1; {
	case len(j.jobs) < len(sequence):
		next = sequence[len(j.jobs)]
	case j.jobs[last].script == later && j.jobs[last].released > j.run.Calm():
		return true
	case j.idle.Event == 0:
		j.idle = now
		return false
	case !j.run.IsQuiet(j.active, now.Time):
		return false
	}
	j.release(next, now)
	return false
}

// awaits reports whether the queue still has to do something about a job.
func (j *judge) awaits(job *job) bool {
	switch {
	case job.closed || job.abandoned:
		return false
	case job.accepted.Event == 0, job.owedRetry != nil:
		return true
	case j.Delivery == AtMostOnce:
		return len(job.attempts) == 0
	}
	return job.count(succeeded) == 0 && (j.MaxAttempts == 0 || len(job.attempts) < j.MaxAttempts)
}

// checkDeadline judges a job that the queue has not ended.
func (j *judge) checkDeadline(job *job, now crashtable.Moment) {
	since, at := max(j.active, job.due()), now.Time
	if job.accepted.Event == 0 { // the queue is not to blame for the delays of the producer
		at -= producerRestart + j.run.Tick()
	}
	if !j.run.IsQuiet(since, at) || !j.hasRoom(job, now.Time) {
		return
	}
	harm := j.harmOfWaiting(job)
	if harm.Overdue() && !j.run.IsOverdue(since, at) {
		return
	}
	job.closed = true
	j.checkup.failed = j.checkup.failed || (job.script.checks && harm.Invariant != "")
	job.abandoned = job.accepted.Event == 0
	if harm.Outcome != "" {
		j.add(job, harm)
	}
}

// harmOfWaiting says what it means that a job has waited for too long. It may be nothing.
func (j *judge) harmOfWaiting(job *job) crashtable.Harm {
	within := fmt.Sprintf("within %v (Claims.Recovery)", j.Recovery)
	ofCheckup, isOfCheckup := j.harmOfCheckup(job)
	switch {
	case job.accepted.Event == 0:
		what := fmt.Sprintf("Enqueue has not succeeded for %s %s", job.id, within)
		return crashtable.Harm{Outcome: crashtable.Halted, Invariant: LaterJobsRun, What: what}
	case isOfCheckup:
		return ofCheckup
	case job.owedRetry != nil:
		what := fmt.Sprintf("%s is not retried after the error of %s: the late success of %s has ended it",
			job.id, job.owedRetry.Process, job.staleAttempt().Process)
		return crashtable.Harm{Outcome: crashtable.Unfenced, Invariant: crashtable.Claim(j.Fencing, Fencing), What: what}
	case j.Delivery == AtMostOnce && j.hitsOf(job) > 0:
		return crashtable.Harm{Outcome: crashtable.Dropped, What: job.id + " was accepted, but has never started"}
	case j.mayBeExhausted(job) && job.script.errors == always:
		return crashtable.Harm{}
	case j.mayBeExhausted(job):
		return crashtable.Harm{Outcome: crashtable.Dropped, What: "faults may have used up the attempts of " + job.id}
	case j.Delivery == BestEffort && j.hitsOf(job) > 0:
		return crashtable.Harm{Outcome: crashtable.Dropped, What: job.id + " was accepted, but has never succeeded"}
	case len(job.attempts) > 0:
		what := fmt.Sprintf("%s has not succeeded, and attempt %d has not started %s", job.id, len(job.attempts)+1, within)
		return crashtable.Harm{Outcome: crashtable.Lost, Invariant: JobsEnd, What: what}
	case len(j.run.Hits()) > 0 && !j.run.FiredSince(job.released):
		what := fmt.Sprintf("%s was accepted after the last fault, but has not started %s", job.id, within)
		return crashtable.Harm{Outcome: crashtable.Halted, Invariant: LaterJobsRun, What: what}
	}
	what := fmt.Sprintf("%s was accepted, but has not started %s", job.id, within)
	return crashtable.Harm{Outcome: crashtable.Lost, Invariant: JobsEnd, What: what}
}

// mayBeExhausted allows for an attempt that a fault has used up before any handler saw it.
func (j *judge) mayBeExhausted(job *job) bool {
	return j.MaxAttempts > 0 && len(job.attempts)+j.hitsOf(job) >= j.MaxAttempts
}

// hitsOf counts the faults that may have cost a job an attempt. A broker may still deliver to a
// dead worker for a while, but not once the time to recover is over. A clock that stays wrong can
// cut attempts short, but does not keep a job from starting.
func (j *judge) hitsOf(job *job) int {
	since, count := job.released-j.Recovery, 0
	for _, hit := range j.run.Hits() {
		oldStep := hit.Kind == faults.SetClock && hit.At < since && len(job.attempts) == 0
		if hit.ActiveSince(since) && !oldStep {
			count++
		}
	}
	return count
}

func (j *judge) add(job *job, harm crashtable.Harm) {
	harm.Subject = cmp.Or(harm.Subject, job.id)
	harm.Evidence = job.evidence()
	j.run.Add(harm)
}
