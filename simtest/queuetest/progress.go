package queuetest

// Convergence: the judge releases the jobs one after the other, and says when one is overdue.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// The outcomes besides those of every table.
const (
	endless  = "endless"
	unknown  = "unknown"
	unfenced = "unfenced"
	forked   = "forked"
	overlap  = "overlap"
	extraTry = "extra"
	dropped  = "dropped"
	twice    = "twice"
)

var outcomes = []string{endless, unknown, unfenced, forked, overlap, extraTry, dropped, twice}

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
	run     *crashtable.Run
	scripts []script
	jobs    []*job
	// active is when a job last made progress.
	active time.Duration
	// idle is when the last scripted job had been over for a gap.
	idle     crashtable.Moment
	finished bool
}

func newJudge(claims Claims) *judge { return &judge{Claims: claims, scripts: scriptsFor(claims)} }

func (j *judge) toEnqueue() *job {
	if len(j.jobs) == 0 || j.finished {
		return nil
	}
	if last := j.jobs[len(j.jobs)-1]; last.accepted.Event == 0 && !last.abandoned {
		return last
	}
	return nil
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
	j.progressed(job, now)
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

// progressed notes the end of a wait. The wait counts as a recovery if a fault has hit the job.
func (j *judge) progressed(job *job, now crashtable.Moment) {
	if len(j.run.Hits()) > 0 && job.released <= j.run.Calm() && !j.busy() {
		j.run.Recovered = max(j.run.Recovered, j.run.Waited(j.active, now.Time))
	}
	j.active = max(j.active, now.Time)
}

// busy reports whether a handler is running.
func (j *judge) busy() bool {
	return slices.ContainsFunc(j.jobs, func(job *job) bool { return !job.abandoned && job.count(running) > 0 })
}

// step is called at each tick, and reports whether the run is over.
func (j *judge) step(now crashtable.Moment) bool {
	j.noteDeaths(now)
	for _, job := range j.jobs {
		j.checkOverlap(job, now)
	}
	if j.busy() {
		return false
	}
	waiting := false
	for _, job := range j.jobs {
		if j.awaits(job) {
			j.checkDeadline(job, now)
			waiting = true
		}
	}
	if waiting || now.Time < max(startUp, j.active+gap) {
		return false
	}
	j.finished = j.releaseNext(now)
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
				j.active = max(j.active, now.Time-j.run.Tick())
			}
		}
	}
}

// releaseNext releases the next job, and reports whether none is left. After the scripted jobs it
// waits for duplicates. Then it releases later jobs, until no fault has hit one.
func (j *judge) releaseNext(now crashtable.Moment) (done bool) {
	next := later
	switch last := len(j.jobs) - 1; {
	case len(j.jobs) < len(j.scripts):
		next = j.scripts[len(j.jobs)]
	case j.jobs[last].script == later && j.jobs[last].released > j.run.Calm():
		return true
	case j.idle.Event == 0:
		j.idle = now
		return false
	case !j.run.IsQuiet(j.active, now.Time):
		return false
	}
	j.jobs = append(j.jobs, &job{id: fmt.Sprint("job-", len(j.jobs)+1), script: next, released: now.Time})
	j.active = now.Time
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

// checkDeadline judges a job that is waiting, while no handler runs.
func (j *judge) checkDeadline(job *job, now crashtable.Moment) {
	at := now.Time
	if job.accepted.Event == 0 { // the queue is not to blame for the delays of the producer
		at -= producerRestart + j.run.Tick()
	}
	if !j.run.IsQuiet(j.active, at) {
		return
	}
	harm := j.harmOfWaiting(job)
	if harm.Overdue() && !j.run.IsOverdue(j.active, at) {
		return
	}
	job.closed = true
	job.abandoned = job.accepted.Event == 0
	if harm.Outcome != "" {
		j.add(job, harm)
	}
}

// harmOfWaiting says what it means that a job has waited for too long. It may be nothing.
func (j *judge) harmOfWaiting(job *job) crashtable.Harm {
	within := fmt.Sprintf("within %v (Claims.Recovery)", j.Recovery)
	switch {
	case job.accepted.Event == 0:
		what := fmt.Sprintf("Enqueue has not succeeded for %s %s", job.id, within)
		return crashtable.Harm{Outcome: crashtable.Halted, Invariant: LaterJobsRun, What: what}
	case job.owedRetry != nil:
		what := fmt.Sprintf("%s is not retried after the error of %s: the late success of %s has ended it",
			job.id, job.owedRetry.Process, job.staleAttempt().Process)
		return crashtable.Harm{Outcome: unfenced, Invariant: crashtable.Claim(j.Fencing, Fencing), What: what}
	case j.Delivery == AtMostOnce && j.hitsOf(job) > 0:
		return crashtable.Harm{Outcome: dropped, What: job.id + " was accepted, but has never started"}
	case j.mayBeExhausted(job) && job.script.errors == always:
		return crashtable.Harm{}
	case j.mayBeExhausted(job):
		return crashtable.Harm{Outcome: dropped, What: "faults may have used up the attempts of " + job.id}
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
// dead worker for a while, but not once the time to recover is over.
func (j *judge) hitsOf(job *job) int { return j.run.HitsSince(job.released - j.Recovery) }

func (j *judge) add(job *job, harm crashtable.Harm) {
	harm.Subject = job.id
	harm.Evidence = job.evidence()
	j.run.Add(harm)
}
