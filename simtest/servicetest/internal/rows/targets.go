package rows

// Which calls of a scene get which faults.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
)

// target selects calls of a scene's run without faults.
type target func(baseline) []crashtable.Span

// baseline is that run.
type baseline struct {
	*observed.Observation
	Workload
	row string
}

// Spans returns the targets of a scene, given its run without faults, which was over at end.
func (w Workload) Spans(e Entry, run *observed.Observation, end crashtable.Moment) []crashtable.Span {
	spans := []crashtable.Span{{Shape: crashtable.Idle, From: run.Idle, To: end}}
	if !run.Begun.IsSet() {
		return spans
	}
	w.App = w.App.In(e.Scene)
	for _, selects := range e.targets {
		spans = append(spans, selects(baseline{run, w, e.Listed.Windows[0]})...)
	}
	return spans
}

// Turns says when each request of a run without faults was under way.
func Turns(run *observed.Observation) (turns []crashtable.Turn) {
	for _, s := range run.Sent() {
		for _, sent := range s.Copies {
			end := baseline{Observation: run}.until(sent.Released)
			turns = append(turns, crashtable.Turn{Route: s.Route, From: sent.Released.Time, To: end.Time})
		}
	}
	for _, read := range run.Reads {
		if read.IsSent() {
			turns = append(turns, crashtable.Turn{Route: read.Route, From: read.Released().Time, To: read.Answered().Time})
		}
	}
	return turns
}

// ofWorkers returns a copy of a span for each process under test.
func (b baseline) ofWorkers(from, to crashtable.Moment, span crashtable.Span) (spans []crashtable.Span) {
	span.Window = b.row
	span.Shape = crashtable.Working
	span.From = from
	span.To = to
	for _, worker := range slices.Concat(b.App.Workers()...) {
		span.Process = worker
		spans = append(spans, span)
	}
	return spans
}

func (b baseline) isOfRole(s crashtable.Span, role string) bool {
	return slices.Contains(b.App.ReplicasOf(role), s.Process)
}

func (b baseline) ofRole(role string, spans []crashtable.Span) []crashtable.Span {
	return slices.DeleteFunc(spans, func(s crashtable.Span) bool { return !b.isOfRole(s, role) })
}

// held returns the spans in which each call that touches one of the objects is held.
func (b baseline) held(from, to crashtable.Moment, objects outline.Touched, lag time.Duration) []crashtable.Span {
	return b.ofWorkers(from, to, crashtable.Span{Later: true, Effort: crashtable.Held, Touches: b.Outline.InAnyRun(objects), Hold: b.HoldFor(lag)})
}

// until returns when the next step after a moment is sent, or else when the work is over.
func (b baseline) until(after crashtable.Moment) crashtable.Moment {
	end := b.Idle
	for _, s := range b.Steps {
		for _, sent := range s.Copies {
			if at := sent.Released; at.Time > after.Time && at.Event < end.Event {
				end = at
			}
		}
	}
	return end
}

// stepsFrom has a span for each step with its work in the background.
func (b baseline) stepsFrom(from crashtable.Moment, effort crashtable.Effort) (spans []crashtable.Span) {
	for ; from.Event < b.Idle.Event; from = b.until(from) {
		spans = append(spans, b.ofWorkers(from, b.until(from), crashtable.Span{Later: true, Effort: effort})...)
	}
	return spans
}

// everyStep gives every call of every step every fault.
func everyStep(b baseline) []crashtable.Span { return b.stepsFrom(b.Begun, crashtable.Thorough) }

// wholeWorkload gives each line its faults once. Of independent requests, it skips the first few.
func wholeWorkload(skipped int, span crashtable.Span) target {
	return func(b baseline) []crashtable.Span {
		from := b.Begun
		for _, s := range b.Steps {
			for _, sent := range s.Copies {
				if sent.Number == skipped+1 && !b.hasFlow() {
					from = sent.Submitted
				}
			}
		}
		return b.ofWorkers(from, b.Idle, span)
	}
}

// byProgram moves each span to the row of its program.
func byProgram(selects target) target {
	return func(b baseline) []crashtable.Span {
		spans := selects(b)
		for i, s := range spans {
			for _, role := range b.App.Roles() {
				if b.isOfRole(s, role) {
					spans[i].Window = RowOf(role)
				}
			}
		}
		return spans
	}
}

func startUp(b baseline) (spans []crashtable.Span) {
	for _, role := range b.App.Roles() {
		start := crashtable.Span{Window: AtStartUp, Shape: crashtable.Starting, Process: role, To: b.Started, Effort: crashtable.EveryStep}
		ofFilesAndLoops := start
		ofFilesAndLoops.Later = true
		spans = append(spans, start, ofFilesAndLoops)
	}
	return spans
}

// eachHandling holds each call that an answer waits for, so that the client can hang up there.
func eachHandling(b baseline) (spans []crashtable.Span) {
	for _, s := range b.Sent() {
		spans = append(spans, crashtable.Span{
			Window: b.row, Shape: crashtable.Working, Process: s.Role, From: s.Released(), To: s.Answered(), Later: true, Effort: crashtable.HangUps,
		})
	}
	return spans
}
