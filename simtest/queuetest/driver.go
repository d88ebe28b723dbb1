package queuetest

// The driver releases the jobs of a workload. Package history judges what becomes of them.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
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

// driver is the state of one run. See crashtable.Run for who may touch it.
type driver struct {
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
	// workBegan is when each worker has first called Work.
	workBegan map[string]crashtable.Moment
	// deaths counts the attempts that are known to have died with their worker.
	deaths int
	// failing has the attempts that are meant to fail.
	failing map[*history.Hold]bool
	checkup checkup
	// round is the number of the last round of any checkup.
	round int64
}

// job is a key of the history, with what its handlers do.
type job struct {
	*history.Key
	op     *history.Op
	script script
}

func newDriver(claims Claims) *driver {
	return &driver{Claims: claims, workBegan: map[string]crashtable.Moment{}, failing: map[*history.Hold]bool{}}
}

// release numbers the jobs in their order. Only the jobs of a scene may have the numbers of the
// sequence, since the user's own checks may name those.
func (d *driver) release(s script) *job {
	if s.checks {
		d.number = max(d.number, len(d.sequence()))
	}
	d.number++
	offer := history.Entry{Key: fmt.Sprint("job-", d.number), Span: s.delay}
	if s.errors == always {
		offer.Result = history.Failed
	}
	if s.checks {
		offer.Number = d.round
		offer.Actor.Process = d.checkup.target()
	}
	op := d.run.Offer(offer)
	released := &job{op.Key, op, s}
	d.jobs = append(d.jobs, released)
	d.active = d.run.Now
	return released
}

// toEnqueue returns the first job that the queue has yet to accept, or nil.
func (d *driver) toEnqueue() *job {
	i := slices.IndexFunc(d.jobs, func(job *job) bool { return !job.op.IsDone() && job.Abandoned == history.Open })
	if i < 0 || d.run.Closing {
		return nil
	}
	return d.jobs[i]
}

func (d *driver) accepted(job *job) {
	d.run.Record(history.Entry{Kind: history.Answer, Op: job.op.ID, Result: history.Succeeded})
	d.active = max(d.active, d.run.Now)
}

// Step implements crashtable.Driver.
func (d *driver) Step(now crashtable.Moment) bool {
	d.noteDeaths()
	d.releaseDue(now)
	d.addSpare(now)
	if d.Drain > 0 && len(d.run.Draining()) > 0 {
		d.run.Exercise(Drains)
	}
	pending := slices.ContainsFunc(d.jobs, func(job *job) bool { return job.Count(history.Open) > 0 || d.run.Awaits(job.Key) })
	return !pending && d.goOn(now)
}

func (d *driver) noteDeaths() {
	deaths := 0
	for _, job := range d.jobs {
		deaths += job.Count(history.Died)
	}
	if deaths > d.deaths {
		d.deaths = deaths
		d.active = max(d.active, d.run.Now-d.run.Tick())
	}
}

// releaseDue releases the jobs of a scene at their times, whatever has become of the others.
func (d *driver) releaseDue(now crashtable.Moment) {
	if d.began == 0 {
		return
	}
	for _, s := range d.scene.jobs[len(d.staged()):] {
		if now.Time >= d.began+s.after {
			d.release(s)
		}
	}
}

// leadOn releases the next job of the lead-in, or begins the scene after the last.
func (d *driver) leadOn(now crashtable.Moment) {
	if leadIn := d.leadIn(); len(d.jobs) < len(leadIn) {
		d.release(leadIn[len(d.jobs)])
		return
	}
	d.began = max(now.Time, startUp+d.scene.age)
	d.releaseDue(now)
}

// goOn is called while no job runs or waits, and reports whether the workload or the checkup is
// over. After the last job it waits for duplicates.
func (d *driver) goOn(now crashtable.Moment) (done bool) {
	switch {
	case now.Time < max(startUp, d.active+gap):
		return false
	case d.run.Checkup.IsSet():
		return d.nextRound()
	case d.scene == nil:
		return d.releaseNext(now)
	case d.began == 0 && len(d.scene.jobs) > 0:
		d.leadOn(now)
		return false
	case len(d.staged()) < len(d.scene.jobs):
		return false
	case !d.idle.IsSet():
		d.idle = now
		return false
	case now.Time <= d.run.Calm(), len(d.jobs) > 0 && !d.run.IsQuiet(d.active, now.Time):
		return false
	case !d.run.IsScripted():
		return true
	}
	d.run.BeginCheckup()
	return d.nextRound()
}

// releaseNext releases the next job of the sequence, and reports whether none is left. After those
// it releases later jobs, until no fault has hit one.
func (d *driver) releaseNext(now crashtable.Moment) (done bool) {
	next, sequence := later, d.sequence()
	switch last := len(d.jobs) - 1; {
	case len(d.jobs) < len(sequence):
		next = sequence[len(d.jobs)]
	case d.jobs[last].script == later && d.jobs[last].op.Offer.At.Time > d.run.Calm():
		return true
	case !d.idle.IsSet():
		d.idle = now
		return false
	case !d.run.IsQuiet(d.active, now.Time):
		return false
	}
	d.release(next)
	return false
}
