package queuetest

// The windows that the fault-free run of each scene passes through.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

func span(window string, shape crashtable.Shape, process string, from, to crashtable.Moment) crashtable.Span {
	return crashtable.Span{Window: window, Shape: shape, Process: process, From: from, To: to}
}

func (d *driver) spans() []crashtable.Span {
	return append(d.scene.spans(d), span("", crashtable.Idle, "", d.idle, d.run.FirstCheckup))
}

// jobSpans follows the one job of a scene. Of several attempts, the first and the last differ most:
// one leads to a retry, and the other ends the job.
func (d *driver) jobSpans() []crashtable.Span {
	job := d.staged()[0]
	spans := []crashtable.Span{span(duringEnqueue, crashtable.Leading, producer, job.op.Submitted, job.op.Answered)}
	for k, a := range job.Holds {
		last := k == len(job.Holds)-1
		if k > 0 && !last {
			continue
		}
		from := job.op.Submitted
		if k > 0 {
			from = job.Holds[k-1].End
		}
		spans = append(spans, span(claimed, crashtable.Leading, a.Process, from, a.Begin))
		if last && job.script != failsOnce {
			handler := span(inHandler, crashtable.During, a.Process, a.Begin, a.End)
			if job.script.takes == shortJob { // it ends before a lost heartbeat matters
				handler.Effort = crashtable.NoCalls
			}
			spans = append(spans, handler)
		}
		window := afterError
		if a.Result == history.Succeeded {
			window = afterEffect
		}
		spans = append(spans, d.after(window, job, k))
	}
	return spans
}

// after returns the span from the end of an attempt until the next one starts, or the scene ends.
func (d *driver) after(window string, job *job, attempt int) crashtable.Span {
	a, to := job.Holds[attempt], d.idle
	if attempt+1 < len(job.Holds) && job.Holds[attempt+1].Begin.Event > a.End.Event {
		to = job.Holds[attempt+1].Begin
	}
	return span(window, crashtable.Trailing, a.Process, a.End, to)
}

// backlogSpans has the time from which each worker holds the most jobs, and the claim that leads
// to it.
func (d *driver) backlogSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, worker := range workers {
		a := d.fullest(worker)
		if a == nil {
			continue
		}
		spans = append(spans, span(inBacklog, crashtable.During, worker, a.Begin, d.idle))
		if len(spans) == 1 {
			spans = append(spans, span(inBacklog, crashtable.Leading, worker, a.Key.Ops[0].Submitted, a.Begin))
		}
	}
	for i := range spans {
		spans[i].Effort = crashtable.FewCalls
	}
	return spans
}

// fullest returns the attempt of the scene after whose start a worker holds the most jobs, or nil.
func (d *driver) fullest(worker string) *history.Hold {
	var own []*history.Hold
	for _, job := range d.staged() {
		for _, a := range job.Holds {
			if a.Process == worker {
				own = append(own, a)
			}
		}
	}
	var fullest *history.Hold
	most := 0
	for _, a := range own {
		if load := loadAt(own, a.Begin.Time+crashtable.IntoSpan); load > most {
			fullest = a
			most = load
		}
	}
	return fullest
}

func loadAt(attempts []*history.Hold, at time.Duration) int {
	load := 0
	for _, a := range attempts {
		if a.Begin.Time <= at && at < a.End.Time {
			load++
		}
	}
	return load
}

func (d *driver) startSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, worker := range workers {
		spans = append(spans, span(atStartUp, crashtable.Starting, worker, d.workBegan[worker], d.idle))
	}
	return spans
}

func (d *driver) delaySpans() []crashtable.Span {
	job := d.staged()[0]
	if len(job.Holds) == 0 { // its loss is accepted
		return nil
	}
	a := job.Holds[0]
	spans := []crashtable.Span{
		span(whileDelayed, crashtable.Leading, producer, job.op.Submitted, job.op.Answered),
		span(whileDelayed, crashtable.Leading, a.Process, job.op.Answered, a.Begin),
	}
	for _, worker := range workers { // either may keep the timer
		waiting := span(whileDelayed, crashtable.During, worker, job.op.Answered, a.Begin)
		waiting.Effort = crashtable.FewCalls
		spans = append(spans, waiting)
	}
	return spans
}

func (d *driver) panicSpans() []crashtable.Span {
	job := d.staged()[0]
	if len(job.Holds) == 0 {
		return nil
	}
	return []crashtable.Span{d.after(afterPanic, job, 0)}
}

func (d *driver) renewalSpans() []crashtable.Span {
	job := d.staged()[0]
	if len(job.Holds) == 0 {
		return nil
	}
	a := job.Holds[0]
	running := span(inLongJob, crashtable.During, a.Process, a.Begin, a.End)
	running.Effort = crashtable.OnlyLatency
	return []crashtable.Span{running}
}
