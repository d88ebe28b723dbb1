package queuetest

// The jobs of a run, and the windows that their fault-free run passes through.

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// The rows of the table.
const (
	duringEnqueue = "during enqueue"
	claimed       = "claimed"
	inHandler     = "in the handler"
	afterEffect   = "after the effect"
	afterError    = "after an error"
)

var windows = []string{duringEnqueue, claimed, inHandler, afterEffect, afterError}

// shortJob is off the usual periods of timers.
const shortJob = 1370 * time.Millisecond

// script is what the handlers do with a job.
type script struct {
	description string
	takes       time.Duration
	errors      int // how many attempts fail before one succeeds
}

const always = math.MaxInt

var (
	plain = script{description: "succeeds", takes: shortJob}
	later = script{description: "shows that the queue still works", takes: shortJob}
)

// scriptsFor lists the jobs that are enqueued one after the other.
func scriptsFor(c Claims) []script {
	scripts := []script{plain, {description: "fails once", takes: shortJob, errors: 1}}
	if c.MaxAttempts > 1 {
		scripts = append(scripts, script{description: "always fails", takes: shortJob, errors: always})
	}
	return append(scripts, script{description: "takes long", takes: c.longestJob()})
}

func (c Claims) longestJob() time.Duration {
	if c.LongestJob == 0 {
		return max(2*time.Second, c.Recovery*3/2)
	}
	return c.LongestJob
}

type job struct {
	id       string
	script   script
	released time.Duration
	// enqueued is the first call of Enqueue. accepted is zero until one has succeeded.
	enqueued, accepted crashtable.Moment
	// mayBeDuplicated says that Enqueue was repeated or hit by a fault. The queue may then hold the
	// job twice, through no fault of its own.
	mayBeDuplicated bool
	attempts        []*attempt
	// owedRetry is the attempt whose error must still be retried, in spite of a stale success.
	owedRetry *attempt
	// closed says that the judge expects no further attempt. abandoned says that it ignores them
	// too.
	closed, abandoned bool
}

type result int

const (
	running result = iota
	succeeded
	failed
	cancelled
	died
)

type attempt struct {
	crashtable.Actor
	job        *job
	start, end crashtable.Moment
	takes      time.Duration
	fails      bool
	result     result
	// stale says that another attempt took the job over while a fault held this one's worker up.
	stale bool
	// buffered says that its delivery may be much older than its start.
	buffered bool
	// probes says that the attempt fails only to show whether a stale success has ended the job.
	probes bool
}

func (j *job) count(r result) int {
	count := 0
	for _, a := range j.attempts {
		if a.result == r {
			count++
		}
	}
	return count
}

func (j *job) staleAttempt() *attempt {
	if i := slices.IndexFunc(j.attempts, func(a *attempt) bool { return a.stale }); i >= 0 {
		return j.attempts[i]
	}
	return nil
}

// evidence lists what a timeline must show of the job.
func (j *job) evidence() []crashtable.Moment {
	moments := []crashtable.Moment{j.enqueued, j.accepted}
	for _, a := range j.attempts {
		moments = append(moments, a.start, a.end)
	}
	return slices.DeleteFunc(moments, func(m crashtable.Moment) bool { return m.Event == 0 })
}

// spans returns the windows of the fault-free run. Of several attempts of a job, the first and the
// last differ most: one leads to a retry, and the other ends the job.
func (j *judge) spans() []crashtable.Span {
	var spans []crashtable.Span
	add := func(window string, shape crashtable.Shape, process string, from, to crashtable.Moment) {
		spans = append(spans, crashtable.Span{Window: window, Shape: shape, Process: process, From: from, To: to})
	}
	for i, job := range j.jobs[:min(len(j.scripts), len(j.jobs)-1)] {
		add(duringEnqueue, crashtable.Leading, producer, job.enqueued, job.accepted)
		for k, a := range job.attempts {
			last := k == len(job.attempts)-1
			if k > 0 && !last {
				continue
			}
			from, to := job.enqueued, j.jobs[i+1].enqueued
			if k > 0 {
				from = job.attempts[k-1].end
			}
			if !last {
				to = job.attempts[k+1].start
			} else if i == len(j.scripts)-1 {
				to = j.idle
			}
			add(claimed, crashtable.Leading, a.Process, from, a.start)
			if last && (job.script.errors != 1 || k == 0) {
				add(inHandler, crashtable.During, a.Process, a.start, a.end)
			}
			if a.result == succeeded {
				add(afterEffect, crashtable.Trailing, a.Process, a.end, to)
			} else {
				add(afterError, crashtable.Trailing, a.Process, a.end, to)
			}
		}
	}
	if len(j.jobs) > len(j.scripts) {
		add("", crashtable.Idle, "", j.idle, j.jobs[len(j.scripts)].enqueued)
	}
	return spans
}
