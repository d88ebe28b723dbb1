package queuetest

// The workloads of a service, and their windows. A plan without a scene plays all of them in turn.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// The rows of a service's table, besides afterEffect and atStartUp.
const (
	beforeEffect = "before the effect"
	atEffect     = "at the effect"
	sentAgain    = "sent again"
	twoAtOnce    = "two at once"
	afterFailure = "after a failure"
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

type serviceScene struct {
	crashtable.Scene
	acts  []act
	spans func(*serviceJudge) []crashtable.Span
}

func serviceScenes(claims ServiceClaims, service Service) []serviceScene {
	var scenes []serviceScene
	add := func(name string, spans func(*serviceJudge) []crashtable.Span, windows []string, acts ...act) {
		scenes = append(scenes, serviceScene{crashtable.Scene{Name: name, Windows: windows}, acts, spans})
	}
	add("one-request", (*serviceJudge).requestSpans, []string{beforeEffect, atEffect, afterEffect}, sendNew)
	if claims.deduplicates() {
		add("sent-again", (*serviceJudge).againSpans, []string{sentAgain}, sendNew, sendAgain, sendLate)
		add("two-at-once", (*serviceJudge).twiceSpans, []string{twoAtOnce}, sendTwice)
	}
	if service.Host != "" { // a write fails in the column "lost request"
		acts := []act{sendFailing}
		if claims.deduplicates() {
			acts = append(acts, sendAgain)
		}
		add("effect-fails", (*serviceJudge).failureSpans, []string{afterFailure}, acts...)
	}
	add("among-others", (*serviceJudge).severalSpans, []string{amongOthers}, sendSeveral)
	add("start-up", (*serviceJudge).startSpans, []string{atStartUp})
	return scenes
}

// sceneOf returns the scene of a plan.
func sceneOf(scenes []serviceScene, name string) serviceScene {
	if i := slices.IndexFunc(scenes, func(s serviceScene) bool { return s.Name == name }); i >= 0 {
		return scenes[i]
	}
	var all serviceScene
	for _, s := range scenes[1:] {
		all.acts = append(all.acts, s.acts...)
	}
	if !slices.Contains(all.acts, sendNew) {
		all.acts = slices.Insert(all.acts, 0, sendNew)
	}
	return all
}

func (j *serviceJudge) spans() []crashtable.Span {
	return append(j.scene.spans(j), span("", crashtable.Idle, "", j.idle, j.checkupBegan))
}

// requestSpans divides a request at the call that has its effect. If that comes after the answer,
// a relay or a consumer has first had to fetch the request.
func (j *serviceJudge) requestSpans() []crashtable.Span {
	r := j.requests[0]
	if len(r.effects) == 0 || len(r.effects[0].causes) == 0 { // its loss is accepted, or no call has caused it
		return j.serving(beforeEffect, r.deliveries[0].began)
	}
	d, call := r.deliveries[0], r.effects[0].causes[0]
	justBefore := crashtable.Moment{Event: call.At.Event - 1, Time: call.At.Time}
	spans := []crashtable.Span{span(beforeEffect, crashtable.Serving, replicas[0], d.began, justBefore)}
	if d.ended.Event < call.At.Event {
		spans[0].To = d.ended
		spans = append(spans, span(beforeEffect, crashtable.Leading, call.Process, d.ended, justBefore))
	}
	answered := crashtable.Moment{Event: call.At.Event, Time: call.Answered}
	return append(spans,
		span(atEffect, crashtable.Serving, call.Process, justBefore, call.At),
		span(afterEffect, crashtable.Trailing, call.Process, answered, j.idle))
}

func (j *serviceJudge) againSpans() []crashtable.Span {
	return j.serving(sentAgain, j.requests[0].deliveries[1].began)
}

func (j *serviceJudge) twiceSpans() []crashtable.Span {
	spans := j.serving(twoAtOnce, j.requests[0].deliveries[0].began)
	for i := range spans {
		spans[i].Effort = crashtable.Racing
	}
	return spans
}

func (j *serviceJudge) failureSpans() []crashtable.Span {
	return j.serving(afterFailure, j.requests[0].declined)
}

// severalSpans covers the first request until its answer, and the work in the background from the
// first effect to the last. The calls before and after those are as for a single request.
func (j *serviceJudge) severalSpans() []crashtable.Span {
	d := j.requests[0].deliveries[0]
	spans := []crashtable.Span{span(amongOthers, crashtable.Serving, replicas[0], d.began, d.ended)}
	var calls []*crashtable.Call
	for _, r := range j.requests {
		if !r.checks && r.hasBackgroundEffect() && len(r.effects[0].causes) > 0 {
			calls = append(calls, r.effects[0].causes[0])
		}
	}
	if len(calls) < 2 {
		return spans
	}
	slices.SortFunc(calls, func(a, b *crashtable.Call) int { return a.At.Event - b.At.Event })
	first, last := calls[0], calls[len(calls)-1]
	return append(spans, span(amongOthers, crashtable.Serving, first.Process, first.At, last.At))
}

// serving returns a span for each replica, until the end of the scene.
func (j *serviceJudge) serving(window string, from crashtable.Moment) []crashtable.Span {
	first := span(window, crashtable.Serving, replicas[0], from, j.idle)
	second := first
	second.Process = replicas[1]
	return []crashtable.Span{first, second}
}

func (j *serviceJudge) startSpans() []crashtable.Span {
	return []crashtable.Span{span(atStartUp, crashtable.Starting, replicas[0], crashtable.Moment{}, j.idle)}
}
