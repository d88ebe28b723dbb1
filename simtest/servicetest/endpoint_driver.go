package servicetest

// The driver of an endpoint releases its requests. Package history judges what becomes of them.

import (
	"context"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest"
)

// endpointDriver is the state of one run. See crashtable.Run for who may touch it.
type endpointDriver struct {
	traffic
	claims   Claims
	endpoint Endpoint
	scene    scene
	// acted counts the acts of the scene that have begun.
	acted int
	// ops has the rest of a generated workload, and numbered its requests so far.
	ops      []crashtable.Op
	numbered map[int]*request
	checkup  checkup
}

type checkup struct {
	requests []*request
	// resent says that those have been sent again.
	resent bool
	// stopped lists the replicas that have made way for one, and alone says that this has got its
	// request.
	stopped []string
	alone   bool
}

func (d *endpointDriver) newRequest() *request {
	number := len(d.requests) + 1
	id := fmt.Sprintf("00000000-0000-4000-8000-%012d", number)
	send := func(ctx context.Context, p *simtest.Process, replica string) error {
		return d.endpoint.send(ctx, p, replica, id)
	}
	r := &request{Key: d.run.Key(fmt.Sprint("request-", number)), id: id, send: send}
	d.requests = append(d.requests, r)
	return r
}

func (d *endpointDriver) sendTo(r *request, to ...string) {
	d.release(&delivery{request: r, replicas: to})
}

// deliveryOf sends copies only to an endpoint that claims to recognize them.
func (d *endpointDriver) deliveryOf(op crashtable.Op) *delivery {
	if d.numbered[op["request"]] == nil || !d.claims.deduplicates() {
		d.numbered[op["request"]] = d.newRequest()
	}
	return &delivery{request: d.numbered[op["request"]], replicas: replicas}
}

// Step implements crashtable.Driver.
func (d *endpointDriver) Step(now crashtable.Moment) bool {
	for _, r := range d.checkup.requests {
		last := r.deliveries[len(r.deliveries)-1]
		if !last.IsDone() && r.Abandoned == history.Open && d.run.IsGone(last.replicas[0]) { // a later fault has taken it
			d.run.Record(history.Entry{Kind: history.Abandon, Key: r.Name, Result: history.Cancelled})
		}
	}
	return !slices.ContainsFunc(d.run.Keys, d.run.IsPending) && d.goOn(now)
}

// goOn is called while no request waits, and reports whether the workload or the checkup is over.
func (d *endpointDriver) goOn(now crashtable.Moment) (done bool) {
	switch {
	case d.run.Checkup.IsSet():
		return d.continueCheckup(now)
	case now.Time < max(startUp, d.active+gap):
	case d.acted < len(d.scene.acts):
		d.beginAct(now)
	case len(d.ops) > 0:
		d.ops = d.releaseOps(d.ops, d.deliveryOf)
	case !d.idle.IsSet():
		d.idle = now
	case now.Time <= d.run.Calm() || (len(d.requests) > 0 && !d.run.IsQuiet(d.active, now.Time)):
	case d.run.Scene == crashtable.Generated:
		return true
	default:
		d.run.BeginCheckup()
		d.CheckUp()
	}
	return false
}

func (d *endpointDriver) beginAct(now crashtable.Moment) {
	first, second := replicas[0], replicas[1]
	switch act := d.scene.acts[d.acted]; act {
	case sendAgain, sendLate:
		r := d.requests[len(d.requests)-1]
		unrecorded := slices.ContainsFunc(r.Effects, func(e history.Entry) bool { return now.Time <= d.run.RecordedBy(r.Key, e) })
		if unrecorded || now.Time <= d.run.Over()+gap || (act == sendLate && now.Time <= d.active+d.recovery) {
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
		r.fails = act == sendFailing
		d.sendTo(r, first, second)
	}
	d.acted++
}

// CheckUp implements crashtable.Driver.
func (d *endpointDriver) CheckUp() {
	d.checkup = checkup{}
	for _, replica := range d.live(replicas) {
		d.checkReplica(replica)
	}
}

func (d *endpointDriver) checkReplica(replica string) {
	r := d.newRequest()
	r.checks = true
	d.checkup.requests = append(d.checkup.requests, r)
	d.sendTo(r, replica)
}

// continueCheckup reports whether the checkup is over.
func (d *endpointDriver) continueCheckup(now crashtable.Moment) (done bool) {
	switch {
	case !d.claims.deduplicates():
	case now.Time <= d.active+history.EffectTakes+history.RecordTakes: // a record or a repeat may be on its way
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
	live := d.live(replicas)
	for _, r := range d.checkup.requests {
		if r.Abandoned == history.Open && len(live) > 0 {
			next := slices.Index(live, r.deliveries[0].replicas[0]) + 1
			d.sendTo(r, live[next%len(live)])
		}
	}
}

func (r *request) hasBackgroundEffect() bool { return slices.ContainsFunc(r.Effects, r.IsInBackground) }

// checkAlone ends the checkup, and reports whether it is over. Where effects happen in the
// background, a healthy replica may do the work of one that a fault has hit, so it is stopped.
func (d *endpointDriver) checkAlone() (done bool) {
	c, live := &d.checkup, d.live(replicas)
	switch {
	case !slices.ContainsFunc(d.requests, (*request).hasBackgroundEffect):
		d.run.WorksAlone() // each has served its own request
		return true
	case len(c.stopped) == 0:
		if !slices.ContainsFunc(c.requests, func(r *request) bool { return r.Abandoned != history.Open }) {
			c.stopped = d.stopHealthy()
		}
		return len(c.stopped) == 0
	case len(d.live(c.stopped)) > 0:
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
	for _, group := range d.run.Subject.Workers {
		live := d.live(group)
		hit := slices.IndexFunc(live, func(worker string) bool { return len(d.run.Faults) == 0 || d.run.WasHit(worker) })
		for i, worker := range live {
			if hit >= 0 && i != hit && d.run.Retire(worker) {
				stopped = append(stopped, worker)
			}
		}
	}
	return stopped
}
