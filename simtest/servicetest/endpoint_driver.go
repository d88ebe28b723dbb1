package servicetest

// The driver of an endpoint releases its requests. Package history judges what becomes of them.

import (
	"context"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// endpointDriver is the state of one run. See crashtable.Run for who may touch it.
type endpointDriver struct {
	traffic.Traffic
	claims   Claims
	endpoint Endpoint
	scene    endpointScene
	// acted counts the acts of the scene that have begun.
	acted int
	// ops has the rest of a generated workload, and numbered its requests so far.
	ops      scene.Actions
	numbered map[int]*traffic.Request
	checkup  checkup
}

type checkup struct {
	requests []*traffic.Request
	// resent says that those have been sent again.
	resent bool
	// stopped lists the replicas that have made way for one, and alone says that this has got its
	// request.
	stopped []string
	alone   bool
}

func (d *endpointDriver) newRequest() *traffic.Request {
	number := len(d.Requests) + 1
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", number)
	send := func(ctx context.Context, p *simtest.Process, replica string) error {
		return d.endpoint.send(ctx, p, replica, id)
	}
	r := &traffic.Request{Key: d.Run.Key(fmt.Sprint("request-", number)), ID: id, Send: send}
	d.Requests = append(d.Requests, r)
	return r
}

func (d *endpointDriver) sendTo(r *traffic.Request, to ...string) {
	d.Release(&traffic.Delivery{Request: r, Replicas: to})
}

// deliveryOf sends copies only to an endpoint that claims to recognize them.
func (d *endpointDriver) deliveryOf(number int) *traffic.Delivery {
	if d.numbered[number] == nil || !d.claims.deduplicates() {
		d.numbered[number] = d.newRequest()
	}
	return &traffic.Delivery{Request: d.numbered[number], Replicas: replicas}
}

// Step implements crashtable.Driver.
func (d *endpointDriver) Step(now crashtable.Moment) bool {
	for _, r := range d.checkup.requests {
		last := r.Deliveries[len(r.Deliveries)-1]
		if !last.IsDone() && r.Abandoned == history.Open && d.Run.IsGone(last.Replicas[0]) { // a later fault has taken it
			d.Run.Record(history.Entry{Kind: history.Abandon, Key: r.Name, Result: history.Cancelled})
		}
	}
	return !d.IsBusy() && d.goOn(now)
}

// goOn is called while no request waits, and reports whether the workload or the checkup is over.
func (d *endpointDriver) goOn(now crashtable.Moment) (done bool) {
	switch {
	case d.Run.Checkup.IsSet():
		return d.continueCheckup(now)
	case now.Time < max(traffic.StartUp, d.Active+traffic.Gap):
	case d.acted < len(d.scene.acts):
		d.beginAct(now)
	case len(d.ops) > 0:
		released := d.ReleaseNext(d.ops, func(send scene.Action) *traffic.Delivery { return d.deliveryOf(send.Step) })
		d.ops = d.ops[released:]
	case !d.Idle.IsSet():
		d.Idle = now
	case now.Time <= d.Run.Calm() || (len(d.Requests) > 0 && !d.Run.IsQuiet(d.Active, now.Time)):
	case d.Run.Scene == crashtable.Generated:
		return true
	default:
		d.Run.BeginCheckup()
		d.CheckUp()
	}
	return false
}

func (d *endpointDriver) beginAct(now crashtable.Moment) {
	first, second := replicas[0], replicas[1]
	switch act := d.scene.acts[d.acted]; act {
	case sendAgain, sendLate:
		r := d.Requests[len(d.Requests)-1]
		unrecorded := slices.ContainsFunc(r.Effects, func(e history.Entry) bool { return now.Time <= d.Run.RecordedBy(r.Key, e) })
		if unrecorded || now.Time <= d.Run.Over()+traffic.Gap || (act == sendLate && now.Time <= d.Active+d.Recovery) {
			return
		}
		d.sendTo(r, second, first)
	case sendTwice:
		r := d.newRequest()
		d.sendTo(r, first, second)
		d.sendTo(r, second, first)
	case sendSeveral:
		d.sendTo(d.newRequest(), first, second)
		d.sendTo(d.newRequest(), second, first)
		d.sendTo(d.newRequest(), first, second)
	default:
		r := d.newRequest()
		r.Fails = act == sendFailing
		d.sendTo(r, first, second)
	}
	d.acted++
}

// CheckUp implements crashtable.Driver.
func (d *endpointDriver) CheckUp() {
	d.checkup = checkup{}
	for _, replica := range d.Live(replicas) {
		d.checkReplica(replica)
	}
}

func (d *endpointDriver) checkReplica(replica string) {
	r := d.newRequest()
	r.Checks = true
	d.checkup.requests = append(d.checkup.requests, r)
	d.sendTo(r, replica)
}

// continueCheckup reports whether the checkup is over.
func (d *endpointDriver) continueCheckup(now crashtable.Moment) (done bool) {
	switch {
	case !d.claims.deduplicates():
	case now.Time <= d.Active+history.EffectTakes+history.RecordTakes: // a record or a repeat may be on its way
		return false
	case !d.checkup.resent:
		d.resendChecks()
		return false
	}
	return d.checkAlone()
}

// resendChecks sends each request of the checkup to the next replica, since one that a fault has
// hit may have stopped reading or writing its keys.
func (d *endpointDriver) resendChecks() {
	d.checkup.resent = true
	live := d.Live(replicas)
	for _, r := range d.checkup.requests {
		if r.Abandoned == history.Open && len(live) > 0 {
			next := slices.Index(live, r.Deliveries[0].Replicas[0]) + 1
			d.sendTo(r, live[next%len(live)])
		}
	}
}

func hasBackgroundEffect(r *traffic.Request) bool {
	return slices.ContainsFunc(r.Effects, r.IsInBackground)
}

// checkAlone ends the checkup, and reports whether it is over. Where effects happen in the
// background, a healthy replica may do the work of one that a fault has hit, so it is stopped.
func (d *endpointDriver) checkAlone() (done bool) {
	c, live := &d.checkup, d.Live(replicas)
	switch {
	case !slices.ContainsFunc(d.Requests, hasBackgroundEffect):
		d.Run.WorksAlone() // each has served its own request
		return true
	case len(c.stopped) == 0:
		if !slices.ContainsFunc(c.requests, func(r *traffic.Request) bool { return r.Abandoned != history.Open }) {
			c.stopped = d.stopHealthy()
		}
		return len(c.stopped) == 0
	case len(d.Live(c.stopped)) > 0:
	case c.alone || len(live) == 0:
		return true
	default:
		c.alone = true
		d.checkReplica(live[0])
	}
	return false
}

// stopHealthy stops the replicas of each process that a fault has hit. A run without a fault picks
// any, so that no fault is blamed for what the stop does.
func (d *endpointDriver) stopHealthy() (stopped []string) {
	for _, group := range d.Run.Subject.Workers {
		live := d.Live(group)
		hit := slices.IndexFunc(live, func(worker string) bool { return len(d.Run.Faults) == 0 || d.Run.WasHit(worker) })
		for i, worker := range live {
			if hit >= 0 && i != hit && d.Run.Retire(worker) {
				stopped = append(stopped, worker)
			}
		}
	}
	return stopped
}
