package servicetest

// Which calls of a scene get which faults.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// spans implements crashtable.Subject.Spans.
func (d *serviceDriver) spans() []crashtable.Span {
	spans := []crashtable.Span{span("", crashtable.Idle, "", d.idle, d.run.FirstCheckup)}
	switch s := d.script; {
	case !d.begun.IsSet() || s.isCold:
		return spans
	case s.deploy != nil:
		return append(spans, d.deploySpans()...)
	case s.Name == firstStart:
		return append(spans, d.startSpans()...)
	case s.Name == inOrder && d.service.SetupOnce:
		return slices.Concat(spans, d.wholeSpans(), d.stepSpans())
	case s.Name == inOrder:
		return slices.Concat(spans, d.wholeSpans(), d.startSpans(), d.stepSpans())
	case s.rival > 0:
		return append(spans, d.raceSpans()...)
	case s.staging == crashtable.ForHangUp:
		return append(spans, d.hangUpSpans()...)
	case s.hasCopies && s.repeated > 0:
		return append(spans, d.copySpans()...)
	case s.hasCopies:
		return slices.Concat(spans, d.wholeSpans(), d.copySpans())
	case s.repeated > 0:
		return append(spans, d.repeatSpans()...)
	case d.service.Flow != nil && s.Name != hostFails:
		return spans
	}
	return append(spans, d.wholeSpans()...)
}

// ofWorkers returns a span for each process under test. In the first scene each program has its
// row.
func (d *serviceDriver) ofWorkers(from, to crashtable.Moment, change func(*crashtable.Span)) (spans []crashtable.Span) {
	for _, group := range d.service.workers() {
		for _, worker := range group {
			s := span(d.script.Windows[0], crashtable.Working, worker, from, to)
			if d.script.Name == inOrder {
				s.Window = "in " + group[0]
			}
			change(&s)
			spans = append(spans, s)
		}
	}
	return spans
}

// wholeSpans cover the whole workload, in which each line gets its faults once. They come first, so
// that a table which is cut short has seen every line.
func (d *serviceDriver) wholeSpans() []crashtable.Span {
	from := d.begun
	if d.service.Flow == nil {
		from = d.run.Ops[d.script.from].Submitted
	}
	return d.ofWorkers(from, d.idle, func(s *crashtable.Span) {
		s.Repeats = d.script.Name != inOrder
		s.Batches = d.script.Name == allAtOnce
		if d.script.racing {
			s.Effort = crashtable.Racing
		}
	})
}

func (d *serviceDriver) startSpans() (spans []crashtable.Span) {
	for _, role := range d.service.roles() {
		start := span(atStartUp, crashtable.Starting, role, crashtable.Moment{}, d.started)
		start.Effort = crashtable.EveryStep
		ofFilesAndLoops := start
		ofFilesAndLoops.Later = true
		spans = append(spans, start, ofFilesAndLoops)
	}
	return spans
}

// until returns when the request after a moment is sent that is a step, or else when the work is
// over.
func (d *serviceDriver) until(after crashtable.Moment) crashtable.Moment {
	end := d.idle
	for _, s := range d.steps {
		for _, sent := range s.deliveries {
			if at := sent.Offer.At; at.Time > after.Time && at.Event < end.Event {
				end = at
			}
		}
	}
	return end
}

// stepSpans give every call of every step every fault.
func (d *serviceDriver) stepSpans() (spans []crashtable.Span) {
	for from := d.begun; from.Event < d.idle.Event; from = d.until(from) {
		spans = append(spans, d.ofWorkers(from, d.until(from), func(s *crashtable.Span) { s.Later = true })...)
	}
	return spans
}

// repeatSpans cover the second copy of a flow's step.
func (d *serviceDriver) repeatSpans() []crashtable.Span {
	if len(d.steps) < d.script.repeated || len(d.steps[d.script.repeated-1].deliveries) < 2 {
		return nil
	}
	from := d.steps[d.script.repeated-1].deliveries[1].Offer.At
	return d.ofWorkers(from, d.until(from), func(s *crashtable.Span) {
		s.Later = true
		s.Repeats = true
	})
}

func (d *serviceDriver) hangUpSpans() (spans []crashtable.Span) {
	for _, s := range d.sentSteps() {
		handling := span(afterHangUp, crashtable.Working, s.role, s.sent(), s.answered())
		handling.Later = true
		handling.Effort = crashtable.HangUps
		spans = append(spans, handling)
	}
	return spans
}

func (d *serviceDriver) sentSteps() []*step {
	return slices.DeleteFunc(slices.Clone(d.steps), func(s *step) bool { return !s.isSent() })
}

// held returns the spans in which each call that touches one of the objects is held.
func (d *serviceDriver) held(from, to crashtable.Moment, objects touched, lag time.Duration) []crashtable.Span {
	return d.ofWorkers(from, to, func(s *crashtable.Span) {
		s.Later = true
		s.Effort = crashtable.Held
		s.Touches = objects.has
		s.Hold = d.holdFor(lag)
	})
}

// copySpans hold one copy of a step until the other has finished, with its work in the background.
func (d *serviceDriver) copySpans() (spans []crashtable.Span) {
	for i, s := range d.sentSteps() {
		if len(s.deliveries) < 2 || i >= len(d.outline.steps) {
			continue
		}
		own := d.outline.steps[i]
		objects := touchedBy(own.handling).conflicts(touchedBy(own.handling, own.background))
		answered := slices.MaxFunc(s.Ops, func(a, b *history.Op) int { return a.Answered.Event - b.Answered.Event }).Answered
		ofCopies := d.held(s.sent(), answered, objects, own.lag)
		spans = append(spans, slices.DeleteFunc(ofCopies, func(one crashtable.Span) bool { return !d.isOfRole(one, s.role) })...)
	}
	if d.script.repeated == 0 { // that scene has other faults too, so only a brief hold is no fault
		for i := range spans {
			spans[i].Hold = history.BriefStall
		}
	}
	return spans
}

func (d *serviceDriver) isOfRole(s crashtable.Span, role string) bool {
	return slices.Contains(d.service.replicasOf(role), s.Process)
}

func (d *serviceDriver) raceSpans() []crashtable.Span {
	races := d.outline.races(d.service.Flow != nil)
	r := races[slices.IndexFunc(races, func(r race) bool { return r.rival == d.script.rival })]
	if len(d.sentSteps()) <= r.rival {
		return nil
	}
	first, rival := d.steps[r.rival-1], d.steps[r.rival]
	if d.script.isEarly {
		ofRival := d.held(rival.sent(), rival.answered(), r.withBackground, d.outline.steps[r.rival-1].lag)
		return slices.DeleteFunc(ofRival, func(s crashtable.Span) bool { return !d.isOfRole(s, rival.role) })
	}
	lag := d.outline.steps[r.rival].lag
	ofBackground := d.held(first.sent(), rival.sent(), r.withBackground, lag)
	for i, s := range ofBackground {
		if d.isOfRole(s, first.role) {
			ofBackground[i].From = first.answered()
		}
	}
	ofHandling := d.held(first.sent(), first.answered(), r.withHandling, lag)
	return append(slices.DeleteFunc(ofHandling, func(s crashtable.Span) bool { return !d.isOfRole(s, first.role) }), ofBackground...)
}
