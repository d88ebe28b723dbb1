package queuetest

// Convergence of a service: the judge releases the requests, and says when one is overdue.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

// serviceJudge is the state of one run. See crashtable.Run for who may touch it.
type serviceJudge struct {
	ServiceClaims
	service  Service
	run      *crashtable.Run
	scene    serviceScene
	requests []*request
	// due has the deliveries that the client has yet to begin.
	due []*delivery
	// acted counts the acts that have begun, and active is when a request last made progress.
	acted  int
	active time.Duration
	// idle is when the last act had been over for a gap.
	idle, checkupBegan crashtable.Moment
	// stopped is the replica that the checkup has stopped, and alone says that the other has got
	// its request.
	stopped   string
	stoppedAt time.Duration
	alone     bool
	// resent says that the requests of the checkup have been sent again.
	resent   bool
	finished bool
}

// request is what has one ID, however often it is sent.
type request struct {
	name, id   string
	deliveries []*delivery
	effects    []effect
	// fails says that its effect is to fail once, and declined is when it has.
	fails    bool
	declined crashtable.Moment
	// checks marks a request of the checkup. closed says that the judge has given it up.
	checks, closed bool
}

// delivery is one sender's tries at a request, until that is accepted.
type delivery struct {
	request *request
	// replicas lists those that it tries in turn.
	replicas     []string
	released     time.Duration
	began, ended crashtable.Moment
	// tried is when the last try began, failed the same for the last that has failed, and failure
	// its error.
	tried, failed time.Duration
	failure       string
}

func (d *delivery) replicaOf(try int) string { return d.replicas[try%len(d.replicas)] }

func (d *delivery) isAccepted() bool { return d.ended.Event != 0 }

func newServiceJudge(w *simtest.World, claims ServiceClaims, service Service) *serviceJudge {
	j := &serviceJudge{ServiceClaims: claims, service: service}
	subject := crashtable.Subject{
		Title: "service", Guarantees: claims.guarantees(), Recovery: claims.Recovery, CallTimeout: claims.CallTimeout,
		Workers: replicas, Helpers: []string{client, observer}, TableDespiteFailure: true, Spans: j.spans,
	}
	scenes := serviceScenes(claims, service)
	for _, s := range scenes {
		subject.Scenes = append(subject.Scenes, s.Scene)
	}
	j.run = w.CrashTable(subject)
	j.scene = sceneOf(scenes, j.run.Scene)
	return j
}

// clientTimeout is shorter than an outage, so that the other replica gets the request meanwhile.
func (j *serviceJudge) clientTimeout() time.Duration { return max(5*time.Second, j.Recovery/2) }

func (j *serviceJudge) retryDelay() time.Duration { return max(time.Second, j.Recovery/16) }

func (j *serviceJudge) newRequest() *request {
	number := len(j.requests) + 1
	r := &request{name: fmt.Sprint("request-", number), id: fmt.Sprintf("00000000-0000-4000-8000-%012d", number)}
	j.requests = append(j.requests, r)
	return r
}

func (j *serviceJudge) release(r *request, now crashtable.Moment, to ...string) {
	d := &delivery{request: r, replicas: to, released: now.Time}
	r.deliveries = append(r.deliveries, d)
	j.due = append(j.due, d)
	j.active = now.Time
}

func (j *serviceJudge) takeDue() []*delivery {
	due := j.due
	j.due = nil
	return due
}

func (j *serviceJudge) sending(d *delivery, now crashtable.Moment) {
	if d.began.Event == 0 {
		d.began = now
	}
	d.tried = now.Time
}

// answered records the result of a try, and reports whether another is to follow.
func (j *serviceJudge) answered(d *delivery, replica string, err error, now crashtable.Moment) (again bool) {
	if err != nil {
		// A replica that is gone says nothing about the request, while another can serve it.
		if !j.run.IsGone(replica) || len(j.liveReplicas()) == 0 {
			d.failed = d.tried
			d.failure = err.Error()
		}
		return !d.request.closed && !j.finished
	}
	d.ended = now
	for _, replica := range replicas { // a late release of either may remove the record
		j.run.Succeeded(replica, now.Time)
	}
	j.progressed(d.request, d.began.Time, now.Time)
	return false
}

// progressed notes the end of a wait, which is a recovery if a fault has hit the request.
func (j *serviceJudge) progressed(r *request, since, now time.Duration) {
	waited := j.run.Waited(since, now)
	wasHit := len(j.run.Hits()) > 0 && since <= j.run.Calm() && !r.checks
	if wasHit || (j.run.IsPatient() && waited > j.Recovery) {
		j.run.Recovered = max(j.run.Recovered, waited)
	}
	j.active = max(j.active, now)
}

// step is called at each tick, and reports whether the run is over.
func (j *serviceJudge) step(now crashtable.Moment) bool {
	pending := false
	for _, r := range j.requests {
		j.checkRepeats(r)
		pending = j.checkDeadline(r, now) || pending
	}
	j.finished = !pending && j.goOn(now)
	return j.finished
}

// checkDeadline reports whether a request is still waiting for its answer or its effect.
func (j *serviceJudge) checkDeadline(r *request, now crashtable.Moment) (pending bool) {
	within := fmt.Sprintf("within %v (Recovery)", j.Recovery)
	i := slices.IndexFunc(r.deliveries, func(d *delivery) bool { return !d.isAccepted() })
	switch {
	case r.closed || (i < 0 && len(r.effects) > 0):
		return false
	case i >= 0 && r.checks && j.run.IsGone(r.deliveries[i].replicas[0]): // a later fault has taken it
		r.closed = true
	case i >= 0: // only a try that has begun late enough counts
		if d := r.deliveries[i]; j.run.IsOverdue(d.released, d.failed) {
			what := fmt.Sprintf("%s is not accepted %s; the last answer: %s", r.name, within, d.failure)
			j.giveUp(r, crashtable.Harm{Outcome: crashtable.Stuck, Invariant: RequestsAreAccepted, What: what})
		}
	case j.run.IsOverdue(j.active, now.Time):
		what := fmt.Sprintf("%s was accepted, but has had no effect %s", r.name, within)
		if len(j.run.Hits()) == 0 && !r.fails && j.service.Count == nil {
			what += fmt.Sprintf("; no request to %s, other than a GET, has had its ID %s", j.service.Host, r.id)
		}
		j.giveUp(r, crashtable.Harm{Outcome: crashtable.Lost, Invariant: EffectsHappen, What: what})
	}
	return true
}

// giveUp blames a replica, and not the request, if that has come after the faults.
func (j *serviceJudge) giveUp(r *request, harm crashtable.Harm) {
	r.closed = true
	if r.checks && len(j.run.Hits()) > 0 {
		harm.Outcome = crashtable.Halted
		harm.Invariant = ReplicasRecover
		harm.What = fmt.Sprintf("at %s, after the last fault, %s", r.deliveries[len(r.deliveries)-1].replicas[0], harm.What)
	}
	j.add(r, harm)
}

func (j *serviceJudge) add(r *request, harm crashtable.Harm) {
	harm.Subject = r.name
	for _, d := range r.deliveries {
		harm.Evidence = append(harm.Evidence, d.began, d.ended)
	}
	for _, e := range r.effects {
		harm.Evidence = append(harm.Evidence, e.at)
	}
	harm.Evidence = slices.DeleteFunc(harm.Evidence, func(m crashtable.Moment) bool { return m.Event == 0 })
	j.run.Add(harm)
}

// goOn is called while no request waits, and reports whether the run is over.
func (j *serviceJudge) goOn(now crashtable.Moment) (done bool) {
	switch {
	case j.checkupBegan.Event != 0:
		return j.continueCheckup(now)
	case now.Time < max(startUp, j.active+gap):
	case j.acted < len(j.scene.acts):
		j.beginAct(now)
	case j.idle.Event == 0:
		j.idle = now
	case now.Time > j.run.Calm() && (len(j.requests) == 0 || j.run.IsQuiet(j.active, now.Time)):
		j.checkupBegan = now
		for _, replica := range j.liveReplicas() {
			j.checkReplica(replica, now)
		}
	}
	return false
}

func (j *serviceJudge) beginAct(now crashtable.Moment) {
	first, second := replicas[0], replicas[1]
	switch act := j.scene.acts[j.acted]; act {
	case sendAgain, sendLate:
		r := j.requests[len(j.requests)-1]
		unrecorded := slices.ContainsFunc(r.effects, func(e effect) bool { return now.Time <= j.recordedBy(r, e) })
		if unrecorded || now.Time <= j.run.Calm()+gap || (act == sendLate && now.Time <= j.active+j.Recovery) {
			return
		}
		j.release(r, now, second, first)
	case sendTwice:
		r := j.newRequest()
		j.release(r, now, first, second)
		j.release(r, now, second, first)
	case sendSeveral:
		j.release(j.newRequest(), now, first, second)
		j.release(j.newRequest(), now, second, first)
		j.release(j.newRequest(), now, first, second)
	default:
		r := j.newRequest()
		r.fails = act == sendFailing
		j.release(r, now, first, second)
	}
	j.acted++
}

func (j *serviceJudge) liveReplicas() []string {
	return slices.DeleteFunc(slices.Clone(replicas), j.run.IsGone)
}

func (j *serviceJudge) checkReplica(replica string, now crashtable.Moment) {
	r := j.newRequest()
	r.checks = true
	j.release(r, now, replica)
}

// continueCheckup reports whether the checkup is over.
func (j *serviceJudge) continueCheckup(now crashtable.Moment) (done bool) {
	switch {
	case !j.deduplicates():
	case now.Time <= j.active+effectTakes+recordTakes: // a record or a repeat may be on its way
		return false
	case !j.resent:
		j.resendChecks(now)
		return false
	}
	return j.checkAlone(now)
}

// resendChecks sends each request of the checkup to the next replica, since one that a fault has
// hit may have stopped reading or writing its keys.
func (j *serviceJudge) resendChecks(now crashtable.Moment) {
	j.resent = true
	live := j.liveReplicas()
	for _, r := range j.requests {
		if r.checks && !r.closed && len(live) > 0 {
			next := slices.Index(live, r.deliveries[0].replicas[0]) + 1
			j.release(r, now, live[next%len(live)])
		}
	}
}

// checkAlone ends the checkup, and reports whether it is over. Where effects happen in the
// background, a healthy replica may do the work of one that a fault has hit, so it is stopped.
func (j *serviceJudge) checkAlone(now crashtable.Moment) (done bool) {
	live := j.liveReplicas()
	hit := slices.IndexFunc(live, func(name string) bool { return j.run.Disturbed(j.run.Current(name), now.Time) })
	if len(j.run.Hits()) == 0 {
		hit = 0 // no fault is to be blamed for what the stop does
	}
	failed := slices.ContainsFunc(j.requests, func(r *request) bool { return r.checks && r.closed })
	switch {
	case !slices.ContainsFunc(j.requests, (*request).hasBackgroundEffect):
		j.run.WorksAlone() // each has served its own request
		return true
	case j.stopped == "" && (len(live) < 2 || hit < 0 || failed):
		return true
	case j.stopped == "":
		j.stopped = live[1-hit]
		j.stoppedAt = now.Time
		return !j.run.Retire(j.stopped)
	case !j.run.IsGone(j.stopped):
	case j.alone || len(live) == 0:
		return true
	default:
		j.alone = true
		j.checkReplica(live[0], now)
	}
	return false
}
