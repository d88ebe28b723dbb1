package servicetest

// The fixed workloads of an endpoint, on which kept plans depend, and their windows. A plan without
// a scene plays all of them in turn. A new workload belongs in generated.go.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// The rows of an endpoint's table.
const (
	beforeEffect = "before the effect"
	atEffect     = "at the effect"
	afterEffect  = "after the effect"
	atStartUp    = rows.AtStartUp
	inWorkers    = "in other processes"
	sentAgain    = rows.SentAgain
	twoAtOnce    = rows.TwoAtOnce
	afterFailure = rows.AfterFailure
	amongOthers  = "among others"
)

// act is a step of a scene. It begins when the one before it is settled.
type act int

const (
	sendNew     act = iota
	sendAgain       // the last request, to the other replica
	sendLate        // the same, once any lease of its key is over
	sendTwice       // a new request, to both replicas at once
	sendFailing     // a new request whose effect fails once
	sendSeveral     // three new requests at once, two of them to the same replica
)

type endpointScene struct {
	crashtable.Scene
	acts  []act
	spans func(*endpointDriver) []crashtable.Span
}

func endpointScenes(claims Claims, endpoint Endpoint) []endpointScene {
	var scenes []endpointScene
	add := func(name string, spans func(*endpointDriver) []crashtable.Span, windows []string, acts ...act) {
		scenes = append(scenes, endpointScene{crashtable.Scene{Name: name, Windows: windows}, acts, spans})
	}
	windows := []string{beforeEffect, atEffect, afterEffect}
	if len(endpoint.Workers) > 0 {
		windows = append(windows, inWorkers)
	}
	add("one-request", (*endpointDriver).waySpans, windows, sendNew)
	if claims.deduplicates() {
		add("sent-again", (*endpointDriver).againSpans, []string{sentAgain}, sendNew, sendAgain, sendLate)
		add("two-at-once", (*endpointDriver).twiceSpans, []string{twoAtOnce}, sendTwice)
	}
	if endpoint.Host != "" { // a write fails in the column "lost request"
		acts := []act{sendFailing}
		if claims.deduplicates() {
			acts = append(acts, sendAgain)
		}
		add("effect-fails", (*endpointDriver).failureSpans, []string{afterFailure}, acts...)
	}
	add("among-others", (*endpointDriver).severalSpans, []string{amongOthers}, sendSeveral)
	add("start-up", (*endpointDriver).startSpans, []string{atStartUp})
	return scenes
}

// sceneOf returns the scene of a plan.
func sceneOf(scenes []endpointScene, name string) endpointScene {
	if i := slices.IndexFunc(scenes, func(s endpointScene) bool { return s.Name == name }); i >= 0 {
		return scenes[i]
	}
	var all endpointScene
	for _, s := range scenes[1:] {
		all.acts = append(all.acts, s.acts...)
	}
	if !slices.Contains(all.acts, sendNew) {
		all.acts = slices.Insert(all.acts, 0, sendNew)
	}
	return all
}

func (d *endpointDriver) spans() []crashtable.Span {
	return append(d.scene.spans(d), span("", crashtable.Idle, "", d.Idle, d.Run.FirstCheckup))
}

func span(window string, shape crashtable.Shape, process string, from, to crashtable.Moment) crashtable.Span {
	return crashtable.Span{Window: window, Shape: shape, Process: process, From: from, To: to}
}

// waySpans covers the whole way of a request, also through the processes behind the replicas.
func (d *endpointDriver) waySpans() []crashtable.Span {
	spans := d.requestSpans()
	for _, worker := range slices.Concat(d.endpoint.Workers...) {
		spans = append(spans, span(inWorkers, crashtable.Working, worker, d.Requests[0].Deliveries[0].Submitted, d.Idle))
	}
	return spans
}

// requestSpans divides a request at the call that has its effect. If that comes after the answer,
// a relay or a consumer has first had to fetch the request.
func (d *endpointDriver) requestSpans() []crashtable.Span {
	r := d.Requests[0]
	if len(r.Effects) == 0 || len(r.Effects[0].Causes) == 0 { // its loss is accepted, or no call has caused it
		return d.serving(beforeEffect, r.Deliveries[0].Submitted)
	}
	first, call := r.Deliveries[0], r.Effects[0].Causes[0]
	justBefore := crashtable.Moment{Event: call.At.Event - 1, Time: call.At.Time}
	spans := []crashtable.Span{span(beforeEffect, crashtable.Serving, replicas[0], first.Submitted, justBefore)}
	if first.Answered.Event < call.At.Event {
		spans[0].To = first.Answered
		from := first.Answered
		if d.endpoint.Send != nil { // a broker may answer a waiting consumer before the sender
			from = first.Submitted
		}
		spans = append(spans, span(beforeEffect, crashtable.Leading, call.Process, from, justBefore))
	}
	answered := crashtable.Moment{Event: call.At.Event, Time: call.Answered}
	return append(spans,
		span(atEffect, crashtable.Serving, call.Process, justBefore, call.At),
		span(afterEffect, crashtable.Trailing, call.Process, answered, d.Idle))
}

func (d *endpointDriver) againSpans() []crashtable.Span {
	return d.serving(sentAgain, d.Requests[0].Deliveries[1].Submitted)
}

func (d *endpointDriver) twiceSpans() []crashtable.Span {
	spans := d.serving(twoAtOnce, d.Requests[0].Deliveries[0].Submitted)
	for i := range spans {
		spans[i].Effort = crashtable.Racing
	}
	return spans
}

func (d *endpointDriver) failureSpans() []crashtable.Span {
	return d.serving(afterFailure, d.Requests[0].Declined)
}

// severalSpans covers the first request until its answer, and the work in the background from the
// first effect to the last. The calls before and after those are as for a single request.
func (d *endpointDriver) severalSpans() []crashtable.Span {
	first := d.Requests[0].Deliveries[0]
	spans := []crashtable.Span{span(amongOthers, crashtable.Serving, replicas[0], first.Submitted, first.Answered)}
	var calls []*history.Call
	for _, r := range d.Requests {
		if !r.Checks && hasBackgroundEffect(r) && len(r.Effects[0].Causes) > 0 {
			calls = append(calls, r.Effects[0].Causes[0])
		}
	}
	if len(calls) < 2 {
		return spans
	}
	slices.SortFunc(calls, func(a, b *history.Call) int { return a.At.Event - b.At.Event })
	from, to := calls[0], calls[len(calls)-1]
	return append(spans, span(amongOthers, crashtable.Serving, from.Process, from.At, to.At))
}

// serving returns a span for each replica, until the end of the scene.
func (d *endpointDriver) serving(window string, from crashtable.Moment) []crashtable.Span {
	first := span(window, crashtable.Serving, replicas[0], from, d.Idle)
	second := first
	second.Process = replicas[1]
	return []crashtable.Span{first, second}
}

func (d *endpointDriver) startSpans() []crashtable.Span {
	var spans []crashtable.Span
	for _, group := range d.Run.Subject.Workers {
		spans = append(spans, span(atStartUp, crashtable.Starting, group[0], crashtable.Moment{}, d.Idle))
	}
	return spans
}
