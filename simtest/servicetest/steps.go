package servicetest

// The steps of a run. Those of Service.Requests are known from its start, and those of a flow as it
// comes to them. Either way the ops of the scene say when each is sent, and how often.

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest"
)

// step is a request with what has come of it.
type step struct {
	*request
	// asked is what the client sends, and role names the processes that get it.
	asked Request
	role  string
	// reply and err are the answer that accepts it, or else the last one.
	reply history.Reply
	err   error
	// isHanded says that the flow has got that answer. early is one that it has got in its place.
	isHanded bool
	early    *history.Reply
}

func (s *step) isSent() bool { return len(s.deliveries) > 0 }

// sent and answered are moments of its first delivery.
func (s *step) sent() crashtable.Moment     { return s.deliveries[0].Offer.At }
func (s *step) answered() crashtable.Moment { return s.deliveries[0].Answered }

func (d *serviceDriver) newStep(r Request, name string) *step {
	s := &step{asked: r, role: cmp.Or(r.parsed().Hostname(), d.service.roles()[0])} // for Request.Send any will do
	jar := d.jar
	if d.service.Flow != nil { // its own client adds the cookies
		jar = nil
	}
	send := func(ctx context.Context, p *simtest.Process, replica string) error {
		reply, err := r.send(ctx, p, replica, jar)
		if d.service.Flow != nil && reply.Status/100 == 3 { // that client follows it
			err = nil
		}
		d.run.Inspect(func(crashtable.Moment) { d.noteAnswer(s, reply, err) })
		return err
	}
	s.request = &request{Key: d.run.Key(name), id: cmp.Or(r.Name, name), send: send}
	return s
}

func (d *serviceDriver) noteAnswer(s *step, reply history.Reply, err error) {
	d.noteReply(s.Name, reply)
	if s.reply.Status == 0 || s.err != nil {
		s.reply = reply
		s.err = err
	}
}

// isFinalError reports whether the client leaves it at an error.
func (d *serviceDriver) isFinalError(sent *delivery, err error) bool {
	passing := []int{http.StatusRequestTimeout, http.StatusConflict, http.StatusTooEarly, http.StatusTooManyRequests}
	refusal, isRefusal := errors.AsType[*statusError](err)
	isForFlow := d.service.Flow != nil && isRefusal && refusal.status < http.StatusInternalServerError && !hasStatus(err, passing)
	return d.service.SendsOnce || hasStatus(err, d.service.Final) || isForFlow || d.run.IsOverdue(sent.Offer.At.Time, sent.Tried())
}

func (d *serviceDriver) deliveryOf(s *step) *delivery {
	if !slices.Contains(d.requests, s.request) {
		d.requests = append(d.requests, s.request)
	}
	return &delivery{request: s.request, replicas: d.replicasOf(s.role), hangsUp: d.script.staging == crashtable.ForHangUp}
}

// advance takes the workload one step on, and reports whether it is over.
func (d *serviceDriver) advance(now crashtable.Moment) (over bool) {
	d.handOver()
	if !d.isRivalDue() && (slices.ContainsFunc(d.run.Keys, d.run.IsPending) || now.Time < d.active+d.gap()) {
		return false
	}
	if !d.begun.IsSet() {
		d.begun = now
		d.flow.heard = now.Time
		d.beginProbe()
	}
	if d.flow.isOver { // it will not come to the other steps
		d.ops = slices.DeleteFunc(d.ops, func(op crashtable.Op) bool { return op["request"] >= len(d.steps) })
	}
	isKnown := len(d.ops) > 0 && d.ops[0]["request"] < len(d.steps)
	switch {
	case d.isWorkloadOver() && !d.isStageDue():
		d.run.Hurry(false)
		return true
	case d.isRecovering(now.Time):
	case d.isStageDue():
		d.deployBetweenSteps()
	case isKnown:
		d.prepareRelease(d.ops[0]["request"])
		d.ops = d.releaseOps(d.ops, func(op crashtable.Op) *delivery { return d.deliveryOf(d.steps[op["request"]]) })
	case len(d.flow.reads) > 0:
		d.prepareRelease(-1)
		d.release(d.deliveryOf(d.flow.reads[0]))
		d.flow.reads = d.flow.reads[1:]
	default:
		d.awaitFlow(now.Time)
	}
	return false
}

func (d *serviceDriver) isWorkloadOver() bool {
	return len(d.ops) == 0 && (d.service.Flow == nil || d.flow.isOver || d.script.endsEarly())
}

// prepareRelease takes the index of a step, or -1 for a read.
func (d *serviceDriver) prepareRelease(index int) {
	d.latest = index
	d.flow.looksAt = 0
	d.noteBetween()
	if d.script.isCold {
		d.evictCaches()
	}
	if d.script.rival > 0 && index == d.script.rival-1 {
		d.run.Hurry(true)
	}
}

// gap is the time that the last step gets for its work in the background.
func (d *serviceDriver) gap() time.Duration {
	longest := cmp.Or(d.outline.maxWait, d.recovery)
	switch {
	case !d.begun.IsSet(), d.latest < 0, d.service.Flow == nil && !d.script.isPaced:
		return gap
	case d.probe != nil && d.probe.waits > 0:
		return gap + d.probe.waits
	case d.latest >= len(d.outline.steps) || d.outline.isSlow:
		return gap + longest
	}
	lag := d.outline.steps[d.latest].lag
	if d.script.deploy != nil && d.deploys != nil && d.latest < len(d.deploys.outline.steps) {
		lag = max(lag, d.deploys.outline.steps[d.latest].lag)
	}
	return gap + min(longest, lag)
}

// isRecovering keeps a fault from changing the order of a flow's steps and their work. Its
// assertions then hold, and only the scenes with a rival mix the two.
func (d *serviceDriver) isRecovering(now time.Duration) bool {
	if sent := d.sentSteps(); d.outline.maxWait > 0 && len(sent) > 0 && now > sent[len(sent)-1].sent().Time+d.outline.maxWait {
		return false
	}
	since := d.lastDecline()
	isDisturbed := since > 0 || (len(d.run.Faults) > 0 && d.script.rival == 0)
	return (d.service.Flow != nil || d.script.deploy != nil) && isDisturbed && !d.run.IsQuiet(since, now) && !d.hasCaughtUp(now)
}

// hasCaughtUp reports whether the flow has a request to send, and the state is as it usually is by
// then. To wait any longer would only cost time.
func (d *serviceDriver) hasCaughtUp(now time.Duration) bool {
	want := d.usualState()
	if want == nil || len(d.flow.waiting) == 0 || now < d.flow.looksAt {
		return false
	}
	d.flow.looksAt = now + d.recovery/8
	listing, err := d.read()
	return err == nil && len(d.references.form.Compare(nil, want, d.references.form.Apply(listing))) == 0
}

// usualState returns that of the reference after as many steps as this run has sent, or nil.
func (d *serviceDriver) usualState() *outcome.Snapshot {
	if d.references == nil || len(d.references.all) == 0 || d.script.deploy != nil {
		return nil
	}
	return d.references.all[0].between[len(d.sentSteps())]
}

func (d *serviceDriver) lastDecline() (at time.Duration) {
	for _, declined := range d.declinedAt {
		at = max(at, declined)
	}
	return at
}
