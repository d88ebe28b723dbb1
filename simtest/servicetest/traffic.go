package servicetest

// The client of every table of a service. It sends each request until that has its final answer.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/simtest"
)

const (
	client   = "client"
	observer = crashtable.Observer

	// startUp is when the first request is released.
	startUp = 5 * time.Second
	// gap separates two requests, so that the calls which finish one are not taken for those of the
	// next.
	gap = 3 * time.Second
	// instant is short enough for three copies, or a client's timeout, to fall into one effect.
	instant = 100 * time.Millisecond
)

// traffic is the part of a driver that sends. See crashtable.Run for who may touch it.
type traffic struct {
	run      *crashtable.Run
	recovery time.Duration
	// isFinal reports whether the client leaves it at an error.
	isFinal func(*delivery, error) bool
	// mayBeRejected says that such an answer needs no reason, since it is part of the outcome.
	mayBeRejected bool
	requests      []*request
	// due has the deliveries that the client has yet to begin.
	due []*delivery
	// active is when a request last made progress.
	active time.Duration
	// idle is when the workload had been over for a gap.
	idle crashtable.Moment
}

// request is what has one key, however often it is sent.
type request struct {
	*history.Key
	// id is what the adapter knows it by.
	id         string
	send       func(ctx context.Context, p *simtest.Process, replica string) error
	deliveries []*delivery
	// fails says that its effect is to fail once, and declined is when it has.
	fails    bool
	declined crashtable.Moment
	// checks marks a request of the checkup.
	checks bool
}

// delivery is one sender's tries at a request.
type delivery struct {
	*history.Op
	request *request
	// replicas lists those that it tries in turn.
	replicas []string
	// wait delays its first try, and givesUp cuts that short.
	wait    time.Duration
	givesUp bool
	// hangsUp ends a try as soon as a fault holds it up.
	hangsUp bool
	// failure is the last error that says something about the request.
	failure error
	// refusedAt is when it has last got a status that does not accept it.
	refusedAt   time.Duration
	refusedWith int
}

func (t *traffic) release(d *delivery) {
	r := d.request
	offer := history.Entry{Key: r.Name, Actor: crashtable.Actor{Process: d.replicas[0]}, Text: r.id}
	if r.checks {
		offer.Number = 1
	}
	if r.fails || d.givesUp || t.mayBeRejected {
		offer.Result = history.Failed
	}
	d.Op = t.run.Offer(offer)
	r.deliveries = append(r.deliveries, d)
	t.due = append(t.due, d)
	t.active = t.run.Now
}

// timeout is shorter than an outage, so that another replica gets the request meanwhile.
func (t *traffic) timeout() time.Duration { return max(5*time.Second, t.recovery/2) }

func (t *traffic) retryDelay() time.Duration { return max(time.Second, t.recovery/16) }

func actorOf(p *simtest.Process) crashtable.Actor {
	return crashtable.Actor{Process: p.Name(), Life: p.Life()}
}

// sendAll starts a goroutine for each delivery that the driver has released.
func (t *traffic) sendAll(ctx context.Context, p *simtest.Process) error {
	for crashtable.Sleep(ctx, t.run.Tick()) == nil {
		var due []*delivery
		t.run.Inspect(func(crashtable.Moment) {
			due = t.due
			t.due = nil
		})
		for _, d := range due {
			go t.deliver(ctx, p, d)
		}
	}
	return nil
}

var errGaveUp = errors.New("the client has hung up")

func (t *traffic) deliver(ctx context.Context, p *simtest.Process, d *delivery) {
	if d.wait > 0 && crashtable.Sleep(ctx, d.wait) != nil {
		return
	}
	for try, goOn := 0, true; goOn; try++ {
		replica := d.replicas[try%len(d.replicas)]
		text := fmt.Sprintf("▶ sends %s to %s", d.request.Name, replica)
		t.run.Report(actorOf(p), text, func(crashtable.Moment) {
			t.run.Record(history.Entry{Kind: history.Submit, Op: d.ID, Actor: actorOf(p)})
		})
		err := t.try(ctx, p, d, replica, d.givesUp && try == 0)
		text = fmt.Sprintf("■ %s has accepted %s", replica, d.request.Name)
		if err != nil {
			text = fmt.Sprintf("■ %s has not accepted %s: %v", replica, d.request.Name, err)
		}
		t.run.Report(actorOf(p), text, func(crashtable.Moment) { goOn = t.answered(d, replica, err) })
		goOn = goOn && crashtable.Sleep(ctx, t.retryDelay()) == nil
	}
}

func (t *traffic) try(ctx context.Context, p *simtest.Process, d *delivery, replica string, givesUp bool) error {
	timeout := t.timeout()
	if givesUp {
		timeout = instant * 3 / 2
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if d.hangsUp {
		go t.hangUpAtFault(ctx, cancel)
	}
	err := d.request.send(ctx, p, replica)
	if err != nil && ((d.hangsUp && ctx.Err() == context.Canceled) || (givesUp && ctx.Err() != nil)) {
		return errGaveUp
	}
	return err
}

// hangUpAtFault ends a try while the run's first fault holds a call.
func (t *traffic) hangUpAtFault(ctx context.Context, cancel func()) {
	hasFired := func() (fired bool) {
		t.run.Inspect(func(crashtable.Moment) {
			fired = len(t.run.Faults) > 0 && t.run.Now-t.run.Faults[0].From.Time < history.BriefStall
		})
		return fired
	}
	for crashtable.Sleep(ctx, instant) == nil {
		if hasFired() {
			cancel()
		}
	}
}

// answered records the result of a try, and reports whether another is to follow.
func (t *traffic) answered(d *delivery, replica string, err error) (again bool) {
	answer := history.Entry{Kind: history.Answer, Op: d.ID, Result: history.Succeeded}
	if err != nil {
		answer.Result = t.resultOf(d, replica, err)
		answer.Text = err.Error()
	}
	if answer.Result != history.Cancelled {
		d.failure = err
	}
	if refusal, ok := errors.AsType[*statusError](err); ok {
		d.refusedAt = t.run.Now
		d.refusedWith = refusal.status
	}
	t.run.Record(answer)
	if !d.IsDone() {
		return d.request.Abandoned == history.Open && !t.run.Closing
	}
	for _, replica := range t.run.Subject.ReplicasOf(replica) { // a late release of any may remove the record
		t.run.Succeeded(replica)
	}
	t.active = max(t.active, t.run.Now)
	return false
}

func (t *traffic) resultOf(d *delivery, replica string, err error) history.Result {
	live := t.live(t.run.Subject.ReplicasOf(replica))
	switch {
	case len(live) > 0 && !slices.Contains(live, replica): // another can serve the request
		return history.Cancelled
	case t.isFinal(d, err):
		return history.Rejected
	case errors.Is(err, errGaveUp):
		return history.Cancelled
	}
	return history.Failed
}

func (t *traffic) live(processes []string) []string {
	return slices.DeleteFunc(slices.Clone(processes), t.run.IsGone)
}

// statusError is an answer that does not accept its request.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d %q", e.status, e.body) }

func hasStatus(err error, statuses []int) bool {
	answer, ok := errors.AsType[*statusError](err)
	return ok && slices.Contains(statuses, answer.status)
}

func roundTrip(request *http.Request) error {
	_, err := exchange(request)
	return err
}

// exchange makes one try. Each has its own connection, or net/http might repeat a request by
// itself. See Other is how a form says that it is done.
func exchange(request *http.Request) (history.Reply, error) {
	received, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return history.Reply{}, err
	}
	defer received.Body.Close()
	body, err := io.ReadAll(received.Body)
	answer := history.Reply{Status: received.StatusCode, Header: received.Header, Body: string(body)}
	if answer.Status/100 != 2 && answer.Status != http.StatusSeeOther {
		return answer, &statusError{answer.Status, clip.To(strings.TrimSpace(answer.Body), 80)}
	}
	return answer, err
}
