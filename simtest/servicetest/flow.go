package servicetest

// The client of a Service.Flow. Each of its requests waits until the driver has sent it, as often
// as the scene asks, and has its final answer.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

const (
	// maxSteps bounds the table, whose runs grow with the steps. maxReads ends a flow that polls in
	// vain.
	maxSteps, maxReads = 50, 200
	maxSleep           = 31 * 24 * time.Hour
)

// flowState is the part of a driver that follows the flow.
type flowState struct {
	// reads has the requests by GET or HEAD that are yet to be sent. They are no steps: a flow may
	// poll, so their number varies.
	reads []*step
	// waiting has the requests whose answers the flow has yet to get.
	waiting []*step
	// names has those of all its requests so far, and answered the requests that are over.
	names    []string
	answered []*step
	// heard is when the flow last got an answer, or began.
	heard time.Duration
	// looksAt is when the driver next reads the state, while a request waits for a recovery.
	looksAt time.Duration
	// pauses has those that are over.
	pauses []pause
	isOver bool
	// failure is its first error or failed assertion, and failedAfter the last request by then.
	failure     error
	failedAfter string
}

var errFlowHangs = errors.New("it neither sends a request nor returns")

// firstWords tells one assertion from another, and leaves out its line and its values.
var firstWords = regexp.MustCompile(`^(?:\S+:\d+: )?([A-Za-z][a-z]{0,14}(?: [a-z]{1,14}\b){1,5})`)

// runFlow runs on a goroutine of the client's process.
func (d *serviceDriver) runFlow(ctx context.Context) {
	if d.waitUntil(ctx, func() bool { return d.begun.IsSet() }) != nil {
		return
	}
	var err error
	defer d.run.Inspect(func(crashtable.Moment) { // also after t.Fatal
		d.endPause()
		d.failFlow(err)
		d.flow.isOver = true
	})
	err = d.service.Flow(ctx, &http.Client{Jar: d.jar, Transport: flowTransport{d, ctx}})
}

// failFlow ignores what happens once the workload is over, since that only cuts the flow short.
func (d *serviceDriver) failFlow(err error) {
	isPastCut := d.script.isCut && len(d.steps) >= d.script.steps()
	if err == nil || d.flow.failure != nil || d.flow.isOver || d.judged || d.script.rival > 0 || isPastCut {
		return
	}
	d.flow.failure = err
	if d.probe != nil {
		d.probe.clues = d.clues()
	}
	if count := len(d.flow.names); count > 0 {
		d.flow.failedAfter, _, _ = strings.Cut(d.flow.names[count-1], "(") // polls may shift its number
	}
}

// takesAssertion implements crashtable.Run.TakesAssertion.
func (d *serviceDriver) takesAssertion(process, message string) (taken bool) {
	d.run.Inspect(func(crashtable.Moment) {
		taken = process == client && d.begun.IsSet()
		if taken {
			d.failFlow(errors.New(message))
		}
	})
	return taken
}

// difference returns that of a flow that has failed, or none.
func (f *flowState) difference() []outcome.Difference {
	if f.failure == nil {
		return nil
	}
	why := firstLineOf(f.failure)
	brief := "the flow fails"
	assertion := ""
	if errors.Is(f.failure, errFlowHangs) {
		brief = "the flow does not end"
	} else if words := firstWords.FindStringSubmatch(why); words != nil {
		assertion = ` with "` + words[1] + `"`
	}
	line := brief + assertion
	if f.failedAfter != "" {
		line += " after " + f.failedAfter
	}
	return []outcome.Difference{{Class: outcome.Failed, Line: line, Brief: brief, Diff: []string{"  " + why}}}
}

func firstLineOf(err error) string {
	return clip.To(timeline.Printable(clip.FirstLine(err.Error())), 200)
}

func (d *serviceDriver) waitUntil(ctx context.Context, holds func() bool) error {
	for done := false; !done; {
		if err := crashtable.Sleep(ctx, d.run.Tick()); err != nil {
			return err
		}
		d.run.Inspect(func(crashtable.Moment) { done = holds() })
	}
	return nil
}

// flowTransport has the context of the client's process, which replaces that of each request.
type flowTransport struct {
	driver *serviceDriver
	ctx    context.Context
}

func (t flowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	d := t.driver
	if !slices.Contains(d.service.roles(), r.URL.Hostname()) {
		return http.DefaultTransport.RoundTrip(r)
	}
	asked, err := requestOf(r)
	if err = cmp.Or(err, asked.check(d.service.roles())); err != nil {
		return nil, err
	}
	var s *step
	d.run.Inspect(func(crashtable.Moment) { s, err = d.addToFlow(asked, isRead(r)) })
	if err != nil {
		return nil, err
	}
	var reply history.Reply
	var failure error
	err = d.waitUntil(t.ctx, func() bool {
		reply = s.reply
		failure = s.err
		if s.early != nil {
			reply = *s.early
		}
		return s.isHanded || s.early != nil
	})
	if err != nil || reply.Status == 0 {
		return nil, cmp.Or(err, failure)
	}
	return responseOf(r, reply), nil
}

func requestOf(r *http.Request) (Request, error) {
	host := r.Host
	asked := Request{Method: r.Method, URL: r.URL.String(), Header: r.Header.Clone(), Prepare: func(sent *http.Request) { sent.Host = host }}
	if r.Body == nil {
		return asked, nil
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	asked.Body = string(body)
	return asked, err
}

func responseOf(r *http.Request, reply history.Reply) *http.Response {
	return &http.Response{
		StatusCode: reply.Status, Status: fmt.Sprint(reply.Status, " ", http.StatusText(reply.Status)),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: r, Header: http.Header(reply.Header).Clone(),
		Body: io.NopCloser(strings.NewReader(reply.Body)), ContentLength: int64(len(reply.Body)),
	}
}

// addToFlow gives a step an op, unless the scene has its own for it.
func (d *serviceDriver) addToFlow(r Request, isRead bool) (*step, error) {
	d.endPause()
	switch {
	case isRead && len(d.flow.names)-len(d.steps) >= maxReads:
		return nil, fmt.Errorf("the flow has made %d requests by GET or HEAD, which is the limit", maxReads)
	case !isRead && len(d.steps) >= maxSteps:
		return nil, fmt.Errorf("the flow has %d steps, which is the limit; move its first ones to Setup, or divide it", maxSteps)
	}
	name := r.nameAfter(d.stepNames())
	if isRead {
		name = r.nameAfter(d.flow.names)
	}
	s := d.newStep(r, name)
	d.flow.names = append(d.flow.names, name)
	d.flow.waiting = append(d.flow.waiting, s)
	if isRead {
		d.flow.reads = append(d.flow.reads, s)
		return s, nil
	}
	if len(d.steps) >= d.script.steps() && !d.script.endsEarly() {
		d.ops = append(d.ops, each([]int{len(d.steps)}, afterLast)...)
	}
	d.steps = append(d.steps, s)
	return s, nil
}

func (d *serviceDriver) stepNames() (names []string) {
	for _, s := range d.steps {
		names = append(names, s.Name)
	}
	return names
}

// handOver gives the flow the answers that are final.
func (d *serviceDriver) handOver() {
	d.answerEarly()
	for _, s := range d.flow.waiting {
		if s.isSent() && !d.run.IsPending(s.Key) {
			s.isHanded = true
		}
		if s.isHanded {
			d.flow.heard = d.run.Now
			d.flow.answered = append(d.flow.answered, s)
		}
	}
	d.flow.waiting = slices.DeleteFunc(d.flow.waiting, func(s *step) bool { return s.isHanded })
}
