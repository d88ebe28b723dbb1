package servicetest

// The driver of an application runs its setup, sends its requests, and waits until it has settled.

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest"
)

// serviceDriver is the state of one run. See crashtable.Run for who may touch it.
type serviceDriver struct {
	traffic
	*application
	service Service
	script  script
	// ops has the rest of the workload.
	ops []crashtable.Op
	// steps has those that are known, and latest is the index of the last one sent, or -1.
	steps  []*step
	latest int
	flow   flowState
	// begun is when the workload has.
	begun crashtable.Moment
	jar   http.CookieJar
	// started is when the start-up was over, and ready says that Service.Setup is too.
	started crashtable.Moment
	ready   bool
	// setupErr is that of the last try of the setup.
	setupErr, firstSetupErr error
	// resumes is what the run has begun with, or nil.
	resumes *savedStart
	// calls are those to outside hosts.
	calls    []state.Record
	hasHosts bool
	// declinedAt has when each host has last declined a call.
	declinedAt map[string]time.Duration
	// reusedKeys has the sources of the calls that have repeated a key with another body.
	reusedKeys map[string]bool
	// caches matches the keys of Service.Caches. If there are any, replies has each answer.
	caches  *regexp.Regexp
	replies []state.Record
	settling
	deploying
}

func (a *application) newDriver(w *simtest.World, service Service) (*serviceDriver, error) {
	if err := service.check(); err != nil {
		return nil, err
	}
	d := &serviceDriver{application: a, service: service, declinedAt: map[string]time.Duration{}, reusedKeys: map[string]bool{}}
	d.caches = service.cacheKeys()
	d.recovery = service.Recovery
	d.mayBeRejected = true
	d.isFinal = d.isFinalError
	d.jar, _ = cookiejar.New(nil) // it has no error without options
	d.hasHosts = len(service.hosts())+len(w.Stores().Hosts()) > 0
	scripts := append(service.scripts(a.outline, d.hasHosts), a.deploys.scripts()...)
	d.run = w.CrashTable(d.subject(scripts))
	d.run.SlowRestarts()
	d.resume()
	for i, name := range namesOf(service.Requests) {
		d.steps = append(d.steps, d.newStep(service.Requests[i], name))
	}
	if service.Flow != nil {
		d.run.TakesAssertion = d.takesAssertion
	}
	d.leaveGap(gapAtStart)
	err := d.chooseScript(scripts)
	d.prepareStages()
	return d, err
}

// chooseScript takes that of the probe or of the plan's scene, or else the plan's own ops.
func (d *serviceDriver) chooseScript(scripts []script) error {
	ops, err := d.run.GeneratedOps()
	scene, isControl := strings.CutSuffix(d.run.Scene, crashtable.ControlSuffix)
	i := slices.IndexFunc(scripts, func(s script) bool { return s.Name == scene })
	switch {
	case d.probe != nil:
		d.script = d.probe.script
	case i >= 0:
		d.script = scripts[i]
	case d.service.Flow == nil:
		d.script.ops = ops
	}
	if d.script.deploy != nil {
		if isControl {
			d.script.deploy = d.script.deploy.control()
		}
		d.service = d.script.deploy.adapted(d.service)
		d.run.Subject.Workers = d.service.workers()
		d.run.Effects = nil // the old version may have others
	}
	d.run.Staging = d.script.staging
	d.ops = slices.Clone(d.script.ops)
	if d.service.Flow == nil && !d.script.endsEarly() {
		d.ops = d.service.complete(d.ops)
	}
	return err
}

func (d *serviceDriver) subject(scripts []script) crashtable.Subject {
	s := d.service
	var effects []history.NamedEffect
	for _, name := range counters(s.Effects).names() {
		if d.probe == nil {
			effects = append(effects, history.NamedEffect{Name: name})
		}
	}
	subject := s.claims().subject(s.workers(), effects)
	subject.Rules.NeverGivesUp = true // an effect that may be lost is approved, and not named
	subject.Liveness = append(subject.Liveness, d.checkOutcome)
	subject.Invariants[history.EndsAlike] = OutcomesAreApproved
	subject.Grammar = s.grammar(d.hasHosts)
	subject.Spans = d.spans
	subject.OutageIn = "in " + s.roles()[0]
	if len(d.outline.steps) > 0 {
		subject.OutageIn = "in " + d.outline.steps[0].role
	}
	if s.Flow != nil {
		subject.MayIdle = maxSleep + maxSteps*patience*s.Recovery
		subject.RacesFirst = true // a released test, which has Requests, may have no time for them
	}
	if s.SetupOnce {
		subject.SlowScene = firstStart
	}
	subject.Unreached = "a place in Service.Programs or Service.Funcs"
	subject.Approvals = &d.approvals
	subject.Learn = func(play crashtable.Player) error { return d.learn(s, play) }
	subject.StartOf = d.application.startOf
	if d.references != nil {
		subject.Reference = d.references.report
		subject.Vacuous = d.references.refusal
	}
	for _, workload := range scripts {
		subject.Scenes = append(subject.Scenes, workload.Scene)
	}
	return subject
}

// runClient is the main function of the client.
func (d *serviceDriver) runClient(ctx context.Context, p *simtest.Process) error {
	for done := false; !done && crashtable.Sleep(ctx, d.run.Tick()) == nil; {
		var started bool
		d.run.Inspect(func(crashtable.Moment) { started = d.started.IsSet() })
		if started {
			done = d.trySetup(ctx)
		}
	}
	if d.service.Flow != nil && !d.isSaving() {
		go d.runFlow(ctx)
	}
	return d.sendAll(ctx, p)
}

// trySetup reports whether the setup is over, for better or worse.
func (d *serviceDriver) trySetup(ctx context.Context) (over bool) {
	var err error
	if d.service.Setup != nil {
		transport := &http.Transport{DisableKeepAlives: true}
		if len(d.service.Replicas) > 0 {
			transport.DialContext = d.dialLive
		}
		err = d.service.Setup(ctx, &http.Client{Jar: d.jar, Timeout: d.timeout(), Transport: d.setupTransport(transport)})
	}
	d.run.Inspect(func(now crashtable.Moment) {
		over = err == nil || d.run.IsQuiet(d.started.Time, now.Time)
		d.ready = over
		d.setupErr = err
		d.firstSetupErr = cmp.Or(d.firstSetupErr, err)
		if d.service.Setup != nil {
			d.active = now.Time
		}
	})
	return over
}

// dialLive reaches another replica if the first one is gone for good, as a load balancer does.
func (d *serviceDriver) dialLive(ctx context.Context, network, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // net/http always adds the port
	if d.service.Replicas[host] > 1 {
		d.run.Inspect(func(crashtable.Moment) { host = cmp.Or(append(d.live(d.service.replicasOf(host)), host)...) })
	}
	return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(host, port))
}

// Step implements crashtable.Driver.
func (d *serviceDriver) Step(now crashtable.Moment) (done bool) {
	switch {
	case d.judged:
		d.run.BeginCheckup()
		return true
	case d.run.IsSuspended():
		return false
	case d.isDeploying():
		d.handOver()
		d.stepStage()
	case !d.started.IsSet():
		if d.hasStarted(now.Time) {
			d.started = now
		}
	case !d.ready:
	case d.setupErr != nil:
		d.failSetup()
	case d.isSaving():
		d.endFirstStart(now.Time)
	case d.advance(now):
		d.settle(now)
	}
	if d.isWaiting() {
		d.run.SkipPolls()
	}
	return false
}

// isWaiting reports whether the client does nothing until more time has passed.
func (d *serviceDriver) isWaiting() bool {
	inSetup := d.started.IsSet() && !d.ready
	inFlow := d.service.Flow != nil && d.begun.IsSet() && !d.flow.isOver && len(d.flow.waiting) == 0
	return !d.judged && !inSetup && !inFlow && !d.isDeploying() && d.maySkipTime() && !slices.ContainsFunc(d.run.Keys, d.run.IsPending)
}

// maySkipTime is false if the run must show every poll, or if nothing would confirm its outcome.
func (d *serviceDriver) maySkipTime() bool {
	isSurvey := d.probe != nil && d.probe.isSurvey
	return !isSurvey && !d.outline.isSlow && !d.isSearched && d.run.MayJump()
}

// hasStarted lets the faults of the start-up end first, unless a client that tries again can meet
// them. A setup that is done by half would look like an outcome.
func (d *serviceDriver) hasStarted(now time.Duration) bool {
	if d.probe != nil {
		return now >= startUp+time.Duration(d.probe.idles)*d.recovery
	}
	needsCalm := len(d.run.Faults) > 0 && (d.service.Setup != nil || d.service.SendsOnce)
	return now >= startUp && (!needsCalm || d.run.IsQuiet(0, now))
}

// CheckUp implements crashtable.Driver. No run gets to it: a checkup needs new requests.
func (d *serviceDriver) CheckUp() {}
