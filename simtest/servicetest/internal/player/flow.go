package player

// The client of a flow. Each of its requests waits until the workload has sent it, as often as the
// scene asks, and has its final answer.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

const (
	// MaxSteps bounds the table, whose runs grow with the steps.
	MaxSteps = 50
	// MaxSleep is the longest pause of a flow.
	MaxSleep = 31 * 24 * time.Hour
	// maxReads ends a flow that polls in vain.
	maxReads = 200
)

type flow struct {
	player *Player
	// requests has all so far. Those by GET or HEAD are no steps: a flow may poll, so their number
	// varies.
	requests, reads, unsentReads []*step
	// waiting has the requests whose answers the flow has yet to get, and answered the others.
	waiting, answered []*step
	// heard is when the flow last got an answer, or began.
	heard time.Duration
	// pauses has those that are over.
	pauses []observed.Pause
	// sleepsFor is simos.SleepsFor of its goroutine, which is known to sleep until wakes.
	sleepsFor func() time.Duration
	wakes     time.Duration
	// isOver is set from the start if the application has no flow.
	isOver bool
}

var errFlowHangs = errors.New("it neither sends a request nor returns")

// ErrSleepsTooLong ends a flow whose timer is beyond the limit, without waiting for it.
var ErrSleepsTooLong = fmt.Errorf("it sleeps for longer than %d days, which is the limit", MaxSleep/(24*time.Hour))

// run is a goroutine of the client's process.
func (f *flow) run(ctx context.Context) {
	p := f.player
	if p.waitUntil(ctx, func() bool { return p.seen.Begun.IsSet() }) != nil {
		return
	}
	goroutine := simos.CurrentGoroutine()
	f.sleepsFor = func() time.Duration { return simos.SleepsFor(goroutine, ctx.Done()) }
	var err error
	defer p.Run.Inspect(func(crashtable.Moment) { // also after t.Fatal
		f.endPause()
		f.fail(err)
		f.isOver = true
	})
	transport := flowTransport{p, ctx}
	err = p.app.Flow(context.WithValue(ctx, transportKey{}, transport), &http.Client{Jar: p.setup.jar, Transport: transport})
}

type transportKey struct{}

// TransportOf returns that of a flow's client, or nil if the context is not of a flow.
func TransportOf(ctx context.Context) http.RoundTripper {
	transport, _ := ctx.Value(transportKey{}).(http.RoundTripper)
	return transport
}

// fail keeps the first error. It ignores what happens once the workload is over, since that only
// cuts the flow short.
func (f *flow) fail(err error) {
	p := f.player
	if err == nil || p.seen.Flow != nil || f.isOver || p.isDone || p.workload.hasCutFlow() {
		return
	}
	failure := &observed.Failure{Kind: outcome.FlowFails, Text: firstLineOf(err), Err: err, Clues: p.clues()}
	if errors.Is(err, errFlowHangs) {
		failure.Kind = outcome.FlowHangs
	}
	if count := len(f.requests); count > 0 {
		failure.Subject, _, _ = strings.Cut(f.requests[count-1].Name, "(") // polls may shift its position
	}
	p.seen.Flow = failure
}

// takesAssertion implements crashtable.Run.TakesAssertion.
func (f *flow) takesAssertion(process, message string) (taken bool) {
	f.player.Run.Inspect(func(crashtable.Moment) {
		taken = process == traffic.Client && f.player.seen.Begun.IsSet()
		if taken {
			f.fail(errors.New(message))
		}
	})
	return taken
}

// flowTransport has the context of the client's process, which replaces that of each request.
type flowTransport struct {
	player *Player
	ctx    context.Context
}

func (t flowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	p := t.player
	if !slices.Contains(p.app.Roles(), r.URL.Hostname()) && r.ProtoMajor != 2 {
		return http.DefaultTransport.RoundTrip(r)
	}
	asked, err := requestOf(r)
	if err = cmp.Or(err, asked.Check(p.app.Roles())); err != nil {
		return nil, err
	}
	var s *step
	p.Run.Inspect(func(crashtable.Moment) { s, err = p.flow.add(asked.withMeaning()) })
	if err != nil {
		return nil, err
	}
	var reply history.Reply
	var failure error
	var keepsCookies bool
	err = p.waitUntil(t.ctx, func() bool {
		reply = s.reply
		failure = s.err
		if s.early != nil {
			reply = *s.early
		}
		keepsCookies = p.workload.scene.Client.KeepsCookies && (s.early != nil || s == p.race.held)
		return s.isHanded || s.early != nil
	})
	if err != nil || reply.Status == 0 {
		return nil, cmp.Or(err, failure)
	}
	response := responseOf(r, reply)
	if keepsCookies {
		response.Header.Del("Set-Cookie")
	}
	return response, nil
}

func (f *flow) add(r Request) (s *step, err error) {
	p := f.player
	isRead := r.isRead()
	f.endPause()
	switch {
	case isRead && len(f.reads) >= maxReads:
		return nil, fmt.Errorf("the flow has made %d reads, such as requests by GET, which is the limit", maxReads)
	case isRead:
		r.Name = "" // a redirect has the context of its step
		r.routeOfStep = p.app.Routes.of(f.placeOfNextRead(), r)
		s = p.newStep(r, r.nameAfter(f.requests), f.placeOfNextRead())
		f.reads = append(f.reads, s)
	case len(p.steps) >= MaxSteps:
		return nil, fmt.Errorf("the flow has %d steps, which is the limit; move its first ones to Setup, or divide it", MaxSteps)
	default:
		r.routeOfStep = p.app.Routes.of(history.Place{Step: len(p.steps)}, r)
		s = p.addStep(r)
		p.workload.add(s.place.Step)
	}
	f.requests = append(f.requests, s)
	if p.race.runsAheadOf(s) {
		return s, p.race.answerAsUsual(s)
	}
	if isRead {
		f.unsentReads = append(f.unsentReads, s)
	}
	f.waiting = append(f.waiting, s)
	return s, nil
}

func (f *flow) placeOfNextRead() history.Place {
	place := history.Place{Step: -1}
	if count := len(f.requests); count > 0 {
		place = f.requests[count-1].place
	}
	place.Read++
	return place
}

// handOver gives the flow the answers that are final.
func (f *flow) handOver() {
	f.player.race.answerEarly()
	for _, s := range f.waiting {
		if s.isSent() && !f.player.Run.IsPending(s.Key) {
			s.isHanded = true
			f.heard = f.player.Run.Now
			f.answered = append(f.answered, s)
		}
	}
	f.waiting = slices.DeleteFunc(f.waiting, func(s *step) bool { return s.isHanded })
}
