package queuetest

// The end of every run: once the faults are over, each worker has to show that it still works.
// The first round has jobs for all slots. A healthy worker may take them all, or do the other's
// housekeeping, so it is then stopped, and the other gets a round alone. The first comes back for
// the long job of that round.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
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
	// over says that the last round has ended, and hasBacklog that a backlog has followed it.
	over, hasBacklog bool
}

// target returns the worker that alone can run the jobs of the current round, or "".
func (c *checkup) target() string {
	if c.accompanied {
		return ""
	}
	return c.worker
}

// CheckUp implements crashtable.Driver.
func (d *driver) CheckUp() { d.checkup = checkup{} }

// noteStart is called when a worker has started a job of the checkup.
func (d *driver) noteStart(a *attempt) {
	if d.run.Peak(a.hold.Process) == d.Slots {
		d.run.Exercise(HasItsSlots)
	}
	if stopped := d.checkup.stopped; stopped != "" && a.takes == a.job.script.lastTakes { // only a rival shows a lease that has expired
		d.run.Revive(stopped)
	}
}

func (d *driver) slots() int { return max(1, d.Slots) }

// nextRound is called while no job runs or waits. It reports whether the checkup is over.
func (d *driver) nextRound() (done bool) {
	c := &d.checkup
	live := d.run.Live
	switch sequence := d.sequence(); {
	case d.run.HasOwnChecks() && len(d.jobs) < len(sequence): // those checks may expect all of it
		d.release(sequence[len(d.jobs)])
	case c.rounds == 0:
		count := d.slots() * max(1, len(live))
		if d.Slots > 0 {
			count++ // a worker without a limit takes one too many
		}
		d.beginRound(later, count)
	case slices.ContainsFunc(c.jobs, func(job *job) bool { return job.Abandoned == history.Failed }):
		return true // further rounds would only repeat that
	case c.stopped != "" && len(c.jobs) == 0:
		if d.run.IsGone(c.stopped) {
			d.beginRound(d.thorough(), d.slots())
		}
	default:
		c.over = c.over || !d.chooseWorker(live)
		return c.over && !d.beginBacklog(live) && !d.awaitsRepeat()
	}
	return false
}

// chooseWorker prepares a round for one worker, and reports false if none needs any.
func (d *driver) chooseWorker(live []string) bool {
	c := &d.checkup
	const maxRounds = 3 // the second may only show that the wrong one of two silent workers fetches
	if len(live) == 1 && len(d.run.Faults) == 0 {
		d.run.WorksAlone()
	}
	wasLast := c.worker != "" && (c.stopped != "" || c.accompanied || len(live) == 1)
	c.worker = d.leastProven(live)
	if c.worker == "" || wasLast || c.rounds == maxRounds {
		return false
	}
	c.jobs = nil
	if i := slices.IndexFunc(live, func(w string) bool { return w != c.worker && d.run.Peak(w) > 0 }); i >= 0 {
		if d.run.Retire(live[i]) {
			c.stopped = live[i]
			return true
		}
		c.accompanied = true
	}
	d.beginRound(d.thorough(), d.slots())
	return true
}

// leastProven returns the worker that has filled the fewest slots. If all have filled theirs, it
// returns one that a fault has hit, or "". A run without a fault picks any, so that no fault is
// blamed for what the stop of a worker does.
func (d *driver) leastProven(live []string) string {
	if len(live) == 0 {
		return ""
	}
	peak := d.run.Peak
	if least := slices.MinFunc(live, func(a, b string) int { return peak(a) - peak(b) }); peak(least) < d.slots() {
		return least
	}
	if i := slices.IndexFunc(live, d.run.WasHit); i >= 0 {
		return live[i]
	}
	if len(d.run.Faults) == 0 {
		return live[0]
	}
	return ""
}

// beginBacklog reports whether it has begun a round for a worker that may have lost a slot. Short
// handlers may all end before its next poll, so the round keeps jobs waiting for more than
// Recovery.
func (d *driver) beginBacklog(live []string) bool {
	const maxJobs = 200
	c := &d.checkup
	isSuspect := func(worker string) bool {
		peak := d.run.Peak(worker)
		return 0 < peak && peak < d.Slots && d.run.WasHit(worker)
	}
	if c.hasBacklog || d.LongestJob == 0 || !d.run.Usual.FillsSlots || !slices.ContainsFunc(live, isSuspect) {
		return false
	}
	count := len(live) * d.Slots * int(d.Recovery/d.LongestJob+3)
	if count > maxJobs {
		return false
	}
	c.hasBacklog = true
	long := later
	long.takes = d.LongestJob
	d.round++
	c.jobs = nil
	for range count {
		c.jobs = append(c.jobs, d.release(long))
	}
	return true
}

// awaitsRepeat reports whether the run has to wait for a lease, to see whether a worker that a
// fault has hit still records its results. Only OneNextAttempt forbids such a repeat.
func (d *driver) awaitsRepeat() bool {
	matters := d.OneNextAttempt && !d.run.EndsEarly && d.run.IsClearFrom(d.run.Checkup.Time)
	return matters && slices.ContainsFunc(d.run.Live, d.run.WasHit) && !d.run.IsQuiet(d.active, d.run.Now)
}

// thorough returns a job that needs a worker's background work too: a retry, and renewals.
func (d *driver) thorough() script {
	s := later
	if !d.run.WasHit(d.checkup.worker) {
		return s
	}
	if d.retries() {
		s.errors = 1
	}
	s.lastTakes = d.longestJob()
	return s
}

// beginRound releases count jobs, of which the first follows the script.
func (d *driver) beginRound(first script, count int) {
	c := &d.checkup
	c.rounds++
	d.round++
	c.jobs = nil
	c.spares = 0
	for _, s := range append([]script{first}, slices.Repeat([]script{later}, count-1)...) {
		s.lingers = d.Slots > 1
		c.jobs = append(c.jobs, d.release(s))
	}
}

func (c *checkup) hasStarted() bool {
	return slices.ContainsFunc(c.jobs, func(job *job) bool { return len(job.Holds) > 0 })
}

// addSpare is called at each tick.
func (d *driver) addSpare(now crashtable.Moment) {
	c := &d.checkup
	if c.worker != "" && len(c.jobs) > 0 && !c.hasStarted() && c.spares < spareJobs && now.Time > d.active+d.Recovery/3 {
		c.spares++
		c.jobs = append(c.jobs, d.release(later))
	}
}
