package queuetest

// The windows that the fault-free run of each scene passes through.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

func span(window string, shape crashtable.Shape, process string, from, to crashtable.Moment) crashtable.Span {
	return crashtable.Span{Window: window, Shape: shape, Process: process, From: from, To: to}
}

func (j *judge) spans() []crashtable.Span {
	return append(j.scene.spans(j), span("", crashtable.Idle, "", j.idle, j.run.Checkup))
}

// jobSpans follows the one job of a scene. Of several attempts, the first and the last differ most:
// one leads to a retry, and the other ends the job.
func (j *judge) jobSpans() []crashtable.Span {
	job := j.staged()[0]
	spans := []crashtable.Span{span(duringEnqueue, crashtable.Leading, producer, job.enqueued, job.accepted)}
	for k, a := range job.attempts {
		last := k == len(job.attempts)-1
		if k > 0 && !last {
			continue
		}
		from := job.enqueued
		if k > 0 {
			from = job.attempts[k-1].end
		}
		spans = append(spans, span(claimed, crashtable.Leading, a.Process, from, a.start))
		if last && job.script != failsOnce {
			handler := span(inHandler, crashtable.During, a.Process, a.start, a.end)
			if a.takes == shortJob { // it ends before a lost heartbeat matters
				handler.Effort = crashtable.NoCalls
			}
			spans = append(spans, handler)
		}
		window := afterError
		if a.result == succeeded {
			window = afterEffect
		}
		spans = append(spans, j.after(window, job, k))
	}
	return spans
}

// after returns the span from the end of an attempt until the next one starts, or the scene ends.
func (j *judge) after(window string, job *job, attempt int) crashtable.Span {
	a, to := job.attempts[attempt], j.idle
	if attempt+1 < len(job.attempts) && job.attempts[attempt+1].start.Event > a.end.Event {
		to = job.attempts[attempt+1].start
	}
	return span(window, crashtable.Trailing, a.Process, a.end, to)
}

// backlogSpans has the time from which each worker holds the most jobs, and the claim that leads
// to it.
func (j *judge) backlogSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, worker := range workers {
		a := j.fullest(worker)
		if a == nil {
			continue
		}
		spans = append(spans, span(inBacklog, crashtable.During, worker, a.start, j.idle))
		if len(spans) == 1 {
			spans = append(spans, span(inBacklog, crashtable.Leading, worker, a.job.enqueued, a.start))
		}
	}
	for i := range spans {
		spans[i].Effort = crashtable.FewCalls
	}
	return spans
}

// fullest returns the attempt of the scene after whose start a worker holds the most jobs, or nil.
func (j *judge) fullest(worker string) *attempt {
	var own []*attempt
	for _, job := range j.staged() {
		for _, a := range job.attempts {
			if a.Process == worker {
				own = append(own, a)
			}
		}
	}
	var fullest *attempt
	most := 0
	for _, a := range own {
		if load := loadAt(own, a.start.Time+crashtable.IntoSpan); load > most {
			fullest = a
			most = load
		}
	}
	return fullest
}

func loadAt(attempts []*attempt, at time.Duration) int {
	load := 0
	for _, a := range attempts {
		if a.start.Time <= at && at < a.end.Time {
			load++
		}
	}
	return load
}

func (j *judge) startSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, worker := range workers {
		spans = append(spans, span(atStartUp, crashtable.Starting, worker, j.workBegan[worker], j.idle))
	}
	return spans
}

func (j *judge) delaySpans() []crashtable.Span {
	job := j.staged()[0]
	if len(job.attempts) == 0 { // its loss is accepted
		return nil
	}
	a := job.attempts[0]
	spans := []crashtable.Span{
		span(whileDelayed, crashtable.Leading, producer, job.enqueued, job.accepted),
		span(whileDelayed, crashtable.Leading, a.Process, job.accepted, a.start),
	}
	for _, worker := range workers { // either may keep the timer
		waiting := span(whileDelayed, crashtable.During, worker, job.accepted, a.start)
		waiting.Effort = crashtable.FewCalls
		spans = append(spans, waiting)
	}
	return spans
}

func (j *judge) panicSpans() []crashtable.Span {
	job := j.staged()[0]
	if len(job.attempts) == 0 {
		return nil
	}
	return []crashtable.Span{j.after(afterPanic, job, 0)}
}

func (j *judge) renewalSpans() []crashtable.Span {
	job := j.staged()[0]
	if len(job.attempts) == 0 {
		return nil
	}
	a := job.attempts[0]
	running := span(inLongJob, crashtable.During, a.Process, a.start, a.end)
	running.Effort = crashtable.OnlyLatency
	return []crashtable.Span{running}
}
