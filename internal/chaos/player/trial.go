package player

// A trial publishes a few events to a running service, and injects one fault. Each is a round of
// its own, so the workers of a bench start only once for many trials.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Trial is one fault for a service, with the load and the handler that lead to it.
type Trial struct {
	Name string
	// Patience is how long the load is repeated while the fault has not been injected.
	Patience time.Duration
	// Events is the number of events in each topic. Zero means one.
	Events int
	// IsComplete, if set, reports whether the data has all that a run without faults leaves. Only a
	// foreign queue needs it.
	IsComplete func(Data) bool
	// OnTakeover, if set, gets the time from the fault until another worker has the job. The trial
	// waits for that as long as TakeoverLimit says.
	OnTakeover func(time.Duration)
	// Patient makes a job that fails every time wait as long as any other for its next attempt.
	Patient bool
	// Absent says why the queue has no window for the fault. Such a trial does not run.
	Absent string

	skipsProbe bool   // see Bench.probe
	unfit      string // why it cannot run on this service
	experiment experiment
	faults     []faults.Fault // alternatives: only the first that is reached is injected
	script     script
	outage     bool // the workers are down while the events are published
	skews      bool // see skewClock
	expires    bool // see expireHistory
}

// Fault returns the fault of a single fault's trial. ok is false for a trial without any.
func (t *Trial) Fault() (fault faults.Fault, ok bool) {
	if len(t.faults) == 0 {
		return fault, false
	}
	return t.faults[0], true
}

// IsComparable reports whether the trial must leave the data of a run without faults. A failing
// topic need not, since its events may use up their retries.
func (t *Trial) IsComparable() bool { return !t.script.failsTopic }

// Sample returns a trial without faults. With restart it has new processes, so that a process ID in
// the data does not look like a constant.
func Sample(events int, restart bool) Trial {
	return Trial{Name: "no fault", Events: events, outage: restart}
}

// restartAfter is how long a crashed worker of a service stays down.
const restartAfter = 300 * time.Millisecond

func crashAt[Point ~string](position faults.Position, point Point) faults.Fault {
	return faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: 1, Span: restartAfter,
	}
}

// Bench is a running service with a database of its own, on which trials run one after another.
type Bench struct {
	// WarmUp is a round without a fault. It has shown the service's lease, its collections, and
	// whether its handler is visible. It is nil for a foreign queue.
	WarmUp *Round

	run    *run
	cancel context.CancelFunc
	isUsed bool // a trial has run
}

// OpenBench starts the workers of options.Service. queue is that of an earlier bench, or nil.
func OpenBench(ctx context.Context, options Options, workers int, queue *Queue) (*Bench, error) {
	ctx, cancel := context.WithCancel(ctx)
	r, err := start(ctx, options, scenarios.Workload{})
	if err != nil {
		cancel()
		return nil, err
	}
	b := &Bench{run: r, cancel: cancel}
	if queue != nil {
		r.record.setQueue(queue)
	}
	r.trial.Store(&Trial{})
	r.addProcesses(workers)
	if err := b.warmUp(); err != nil {
		return nil, errors.Join(err, r.release(cancel))
	}
	return b, nil
}

func (b *Bench) warmUp() (err error) {
	r := b.run
	if err := r.startWorkers(); err != nil {
		return err
	}
	if b.Queue() != nil {
		if err := r.awaitRoutine(); err != nil {
			return err
		}
	}
	if err := r.takeBaseline(); err != nil {
		return err
	}
	if !r.record.isForeign() {
		b.WarmUp, err = b.Try(Trial{})
		if err != nil {
			return err
		}
		if r.record.isForeign() { // some show that only at their first claim
			b.WarmUp = nil
			if err := r.pause(minQuiet); err != nil {
				return err
			}
			r.forgetPolls()
		}
	}
	switch {
	case b.WarmUp == nil && b.Queue() == nil:
		return r.learnQueue()
	case b.WarmUp != nil && !b.WarmUp.Settled:
		return fmt.Errorf("%w: without any fault, no delivery was completed in %v; check the topic of --publish",
			ErrInconclusive, b.WarmUp.Lasted.Round(time.Second))
	}
	return nil
}

// Queue returns nil if the workers follow the protocol.
func (b *Bench) Queue() *Queue {
	b.run.record.mu.Lock()
	defer b.run.record.mu.Unlock()
	return b.run.record.queue
}

// Skips reports whether the bench skips idle time.
func (b *Bench) Skips() bool {
	_, limit := b.run.record.pace()
	return b.run.skips() && limit > 0
}

// Distrusted lists the hosts whose TLS connections the workers have closed without a request.
func (b *Bench) Distrusted() []string { return b.run.provider.Distrusted() }

// Close stops the workers, and drops a database that the user has not named.
func (b *Bench) Close() error {
	if b.run.context.Err() == nil {
		b.run.close()
	}
	return b.run.release(b.cancel)
}

// Try runs a trial. Its fault was not injected if the round has no Faults. After a round that has
// not settled, the bench is unfit for another.
func (b *Bench) Try(trial Trial) (*Round, error) {
	r, began := b.run, time.Now()
	if why := r.record.whyUnfitFor(&trial); why != "" {
		return &Round{Settled: true, Unreached: why}, nil
	}
	await := r.awaitWorkers
	if len(trial.faults) > 0 && trial.faults[0].Kind == faults.Drop {
		await = r.awaitStreams
	}
	if err := await(); err != nil {
		return nil, err
	}
	if trial.skews { // only a later event that looks older can mislead a queue
		before := &Trial{IsComplete: trial.IsComplete}
		r.trial.Store(before)
		if _, err := r.load(before); err != nil {
			return nil, err
		}
	}
	r.record.clearTrace()
	r.trial.Store(&trial)
	r.maxStall.Store(0)
	r.faults.expectOne(r.options.Service.Load != "")
	r.plan(trial.faults...)
	settled, err := r.loadUntilFault(&trial)
	if err != nil {
		return nil, err
	}
	unreached := ""
	if trial.expires && settled {
		deleted, err := r.expireHistory()
		if err != nil {
			return nil, err
		}
		if deleted == 0 {
			unreached = "nothing has expired; give the queue a history retention of 1 s"
		}
	}
	timeout := r.recoveryLimit()
	if !settled {
		timeout = 0 // it has passed already
	}
	round, err := r.finish(false, timeout)
	if err != nil {
		return nil, err
	}
	round.Settled = round.Settled && (settled || !round.Foreign)
	round.Lasted = time.Since(began)
	round.Unreached = unreached
	round.IsFirst = !b.isUsed
	b.isUsed = true
	r.describe(&trial, round)
	round.Data, err = r.listData()
	if err == nil && round.victim != nil && (round.Foreign || trial.experiment.refusesPolls) {
		err = b.probe(&trial, round)
	}
	select {
	case failure := <-r.errs: // no wait has seen it
		return nil, failure
	default:
		return round, err
	}
}

// describe adds to a round what came of its trial's fault.
func (r *run) describe(trial *Trial, round *Round) {
	s := r.stage.Load()
	s.update(func() { s.isOver = true })
	round.watches = slices.ContainsFunc(r.workers(), func(p *process) bool {
		l := p.alive(0)
		return l != nil && l.watches.Load()
	})
	round.Takeover = r.life().takeover(round.Trace)
	if fault := round.Trace.FirstFault(); fault >= 0 {
		round.Recovery = max(0, r.record.lastActivity()-round.Trace[fault].At)
	}
	switch hasFault := len(round.Faults) > 0; {
	case hasFault && s.crashesAfterError && !s.current().hasCrashed:
		round.Absent = "the queue records no error, and waits for the lease to expire"
	case hasFault && s.atStart == outlivesLease && !s.current().hasRival:
		round.Unreached = fmt.Sprintf("no other worker took the job within %v", r.patience())
	case hasFault:
	case trial.skews:
		round.Unreached = "the publisher has written no reading of its clock"
	case s.refusesPolls:
		round.Unreached = "no worker has polled"
	case s.atStart != 0:
		round.Unreached = "no handler has started"
	case len(trial.faults) > 0 && trial.faults[0].Kind == faults.Drop:
		round.Unreached = "no worker got a notification"
	case len(trial.faults) > 0:
		round.Unreached = "its command was not sent again"
	}
}

// probe offers a job to the worker that has had the fault. Another worker would otherwise hide that
// this one has stopped polling.
func (b *Bench) probe(trial *Trial, round *Round) error {
	hasPendingWork := round.Foreign && trial.IsComplete != nil && !trial.IsComplete(round.Data)
	showsNoClaim := round.Foreign && b.run.life().Claim == ""
	if !round.Settled || hasPendingWork || showsNoClaim || trial.skipsProbe || trial.Events > 1 || !trial.IsComparable() {
		return nil
	}
	offered := b.run.record.now()
	next, err := b.Try(Trial{experiment: experiment{onlyFor: round.victim}})
	if err != nil {
		return err
	}
	round.Probed = round.victim.name
	if !b.run.stage.Load().current().tookJob {
		round.Idled = b.run.patience()
		offer := Step{At: offered, Process: round.Probed, Kind: Remark, Name: "is offered a job, while the other workers are held"}
		round.Probe = append(Trace{offer}, next.Trace...)
	}
	return nil
}

// clearTrace drops what idle workers have done since the last trial.
func (r *record) clearTrace() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trace = nil
	r.outputLines = 0
}

// whyUnfitFor says what the service lacks for a trial, or returns "".
func (r *record) whyUnfitFor(trial *Trial) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if trial.script.failsTopic && len(r.topics) < 2 {
		return "it needs two topics whose handlers post to " + HandlerVariable
	}
	return trial.unfit
}

// loadUntilFault repeats the load of a trial until its fault has been injected, or its patience
// has run out. It reports false if the events did not settle in time.
func (r *run) loadUntilFault(trial *Trial) (settled bool, err error) {
	deadline := r.clock.Now().Add(trial.Patience)
	if r.options.Service.Load != "" {
		defer r.clearFaults()
		r.stage.Store(r.newStage(trial))
		r.restart(r.source())
		if err := r.awaitLoad(); err != nil {
			return false, err
		}
		_, err := r.wait(trial.Patience, r.record.hasInjected)
		return true, err
	}
	for {
		settled, err := r.load(trial)
		if err != nil {
			return false, err
		}
		if settled && len(trial.faults) > 0 && !r.record.hasInjected() && r.clock.Now().Before(deadline) {
			continue
		}
		r.clearFaults()
		return settled, nil
	}
}

func (r *run) clearFaults() {
	r.faults.clear()
	r.drops.clear()
}

// load publishes the events of a trial once, and waits for their effects.
func (r *run) load(trial *Trial) (settled bool, err error) {
	if err := r.undoWrites(); err != nil {
		return false, err
	}
	s := r.newStage(trial)
	r.stage.Store(s)
	if s.refusesPolls {
		if err := r.awaitRefusedPolls(s); err != nil {
			return false, err
		}
	}
	r.record.noteStep()
	began, wasForeign := r.record.now(), r.record.isForeign()
	publish := func() error {
		r.restart(r.source())
		inTime, err := r.wait(startTime, r.source().isDone)
		if err == nil && !inTime {
			return fmt.Errorf("%w: the publisher has not exited within %v%s", ErrWorker, startTime, r.source().stderr.quoted(r.options.URI))
		}
		return err
	}
	if trial.outage {
		err = r.whileWorkersAreDown(publish)
	} else {
		err = publish()
	}
	if err != nil {
		return false, err
	}
	if s.onlyFor != nil {
		if _, err := r.wait(r.patience(), func() bool { return s.current().tookJob }); err != nil {
			return false, err
		}
		s.update(func() { s.isOver = true })
	}
	if trial.OnTakeover != nil {
		if err := r.awaitTakeover(trial.OnTakeover); err != nil {
			return false, err
		}
	}
	settled, err = r.settle(r.recoveryLimit(), r.source().isDone)
	if err != nil || !settled || wasForeign != r.record.isForeign() {
		return settled, err
	}
	return r.awaitData(trial, began)
}

// whileWorkersAreDown shuts the workers down, calls do, and starts them again.
func (r *run) whileWorkersAreDown(do func() error) error {
	r.close()
	isRunning := func(p *process) bool { return !p.isDone() }
	if _, err := r.wait(startTime, func() bool { return !slices.ContainsFunc(r.workers(), isRunning) }); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	for _, p := range r.workers() {
		r.restart(p)
	}
	return r.awaitWorkers()
}

func (r *record) hasInjected() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.injected) > 0
}

// eventsOfTrial returns how often the publisher sends each event, or zero for without end.
func (r *run) eventsOfTrial() int {
	if trial := r.trial.Load(); trial != nil {
		return cmp.Or(trial.Events, 1)
	}
	return 0
}
