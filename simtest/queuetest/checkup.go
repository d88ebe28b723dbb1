package queuetest

// The end of every scene: once the faults are over, each worker has to show that it still works.
// The first round has jobs for all slots. A healthy worker may take them all, or do the other's
// housekeeping, so it is then stopped, and the other gets a round alone. The first comes back for
// the long job of that round.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// spareJobs is how many more jobs a worker gets while it starts none. A queue may send some to the
// worker that was stopped.
const spareJobs = 2

type checkup struct {
	rounds int
	// jobs are those of the current round. spares counts the ones that were added to it.
	jobs   []*job
	spares int
	// worker is the one that a later round is for, and stopped the one that has made way for it.
	worker, stopped string
	// accompanied says that the options have kept the other worker from being stopped.
	accompanied bool
	// peak is the most jobs that each worker has run at once.
	peak map[string]int
	// failed says that a job has missed its deadline, so further rounds would only repeat that.
	failed bool
}

// noteStart records that a worker has started a job of the checkup.
func (j *judge) noteStart(a *attempt) {
	c := &j.checkup
	c.peak[a.Process] = max(c.peak[a.Process], j.load(a.Actor, a.start.Time))
	if c.peak[a.Process] == j.Slots {
		j.run.Exercise(HasItsSlots)
	}
	if c.stopped != "" && a.takes == a.job.script.lastTakes { // only a rival shows a lease that has expired
		j.run.Revive(c.stopped)
	}
}

func (j *judge) slots() int { return max(1, j.Slots) }

// nextRound is called while no job runs or waits. It reports whether the checkup is over.
func (j *judge) nextRound(now crashtable.Moment) (done bool) {
	c := &j.checkup
	live := j.run.LiveWorkers()
	if j.run.Checkup.Event == 0 {
		j.run.Checkup = now
	}
	switch sequence := j.sequence(); {
	case j.run.HasOwnChecks() && len(j.jobs) < len(sequence): // those checks may expect all of it
		j.release(sequence[len(j.jobs)], now)
	case c.rounds == 0:
		count := j.slots() * max(1, len(live))
		if j.Slots > 0 {
			count++ // a worker without a limit takes one too many
		}
		j.beginRound(now, later, count)
	case c.failed:
		return true
	case c.stopped != "" && len(c.jobs) == 0:
		if j.run.IsGone(c.stopped) {
			j.beginRound(now, j.thorough(), j.slots())
		}
	default:
		return !j.chooseWorker(live, now)
	}
	return false
}

// chooseWorker prepares a round for one worker, and reports false if none needs any.
func (j *judge) chooseWorker(live []string, now crashtable.Moment) bool {
	c := &j.checkup
	const maxRounds = 3 // the second may only show that the wrong one of two silent workers fetches
	if len(live) == 1 && len(j.run.Hits()) == 0 {
		j.run.WorksAlone()
	}
	wasLast := c.worker != "" && (c.stopped != "" || c.accompanied || len(live) == 1)
	c.worker = j.leastProven(live)
	if c.worker == "" || wasLast || c.rounds == maxRounds {
		j.noteUnfilled()
		return false
	}
	for _, job := range c.jobs {
		job.abandoned = true // the stop may come before its record, and so repeat it
	}
	c.jobs = nil
	if i := slices.IndexFunc(live, func(w string) bool { return w != c.worker && c.peak[w] > 0 }); i >= 0 {
		if j.run.Retire(live[i]) {
			c.stopped = live[i]
			return true
		}
		c.accompanied = true
	}
	j.beginRound(now, j.thorough(), j.slots())
	return true
}

// leastProven returns the worker that has filled the fewest slots. If all have filled theirs, it
// returns one that a fault has hit, or "". A run without a fault picks any, so that no fault is
// blamed for what the stop of a worker does.
func (j *judge) leastProven(live []string) string {
	if len(live) == 0 {
		return ""
	}
	peak := j.checkup.peak
	if least := slices.MinFunc(live, func(a, b string) int { return peak[a] - peak[b] }); peak[least] < j.slots() {
		return least
	}
	if i := slices.IndexFunc(live, j.wasHit); i >= 0 {
		return live[i]
	}
	if len(j.run.Hits()) == 0 {
		return live[0]
	}
	return ""
}

// wasHit reports whether a fault may have left a trace in the current incarnation of a worker.
func (j *judge) wasHit(worker string) bool {
	return j.run.Disturbed(j.run.Current(worker), j.run.Checkup.Time)
}

// thorough returns a job that needs a worker's background work too: a retry, and renewals.
func (j *judge) thorough() script {
	s := later
	if !j.wasHit(j.checkup.worker) {
		return s
	}
	if j.retries() {
		s.errors = 1
	}
	s.lastTakes = j.longestJob()
	return s
}

// beginRound releases count jobs, of which the first follows the script.
func (j *judge) beginRound(now crashtable.Moment, first script, count int) {
	c := &j.checkup
	c.rounds++
	c.jobs = nil
	c.spares = 0
	for _, s := range append([]script{first}, slices.Repeat([]script{later}, count-1)...) {
		s.lingers = j.Slots > 1
		c.jobs = append(c.jobs, j.release(s, now))
	}
}

func (c *checkup) hasStarted() bool {
	return slices.ContainsFunc(c.jobs, func(job *job) bool { return len(job.attempts) > 0 })
}

// addSpare is called at each tick.
func (j *judge) addSpare(now crashtable.Moment) {
	c := &j.checkup
	if c.worker != "" && len(c.jobs) > 0 && !c.hasStarted() && c.spares < spareJobs && now.Time > j.active+j.Recovery/3 {
		c.spares++
		c.jobs = append(c.jobs, j.release(later, now))
	}
}

// harmOfCheckup says what it means that an accepted job of the checkup has never started. It
// reports false if that is judged as for any other job.
func (j *judge) harmOfCheckup(job *job) (crashtable.Harm, bool) {
	c := &j.checkup
	within := fmt.Sprintf("within %v (Claims.Recovery)", j.Recovery)
	switch running := j.running(); {
	case len(job.attempts) > 0 || !slices.Contains(c.jobs, job):
	case len(running) > 0:
		a := running[0]
		what := fmt.Sprintf("%s runs only %d jobs, and has not started %s %s, although Claims.Slots is %d",
			a.Process, j.load(a.Actor, j.active), job.id, within, j.Slots)
		return crashtable.Harm{Outcome: crashtable.Unfilled, Invariant: HasItsSlots, Subject: a.Process, What: what}, true
	case c.worker == "", c.accompanied:
	case !c.hasStarted():
		what := fmt.Sprintf("%s is alive, but has started none of %d new jobs %s", c.worker, len(c.jobs), within)
		if c.stopped != "" {
			what += fmt.Sprintf(", even with %s stopped", c.stopped)
		}
		return crashtable.Harm{Outcome: crashtable.Halted, Invariant: LaterJobsRun, What: what}, true
	case c.stopped != "":
		what := fmt.Sprintf("%s has never started: the queue may have sent it to %s, which was stopped", job.id, c.stopped)
		return crashtable.Harm{Outcome: crashtable.Dropped, What: what}, true
	}
	return crashtable.Harm{}, false
}

// noteUnfilled says that a worker may have lost a slot, if its handlers had to end before a
// deadline could tell.
func (j *judge) noteUnfilled() {
	for _, worker := range workers {
		if peak := j.checkup.peak[worker]; 0 < peak && peak < j.Slots {
			what := fmt.Sprintf("%s has run only %d of %d jobs at once; a LongestJob above Recovery would tell whether it can run more",
				worker, peak, j.Slots)
			j.run.Add(crashtable.Harm{Outcome: crashtable.Unfilled, Subject: worker, What: what})
		}
	}
}
