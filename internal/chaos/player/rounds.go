package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Plan configures a chaos run with random faults.
type Plan struct {
	Workers  int
	Duration time.Duration // how long faults are injected
	Seed     uint64        // determines the sequence of faults
	// Faults, if set, are injected once each instead of random ones, and then the run ends.
	Faults []faults.Fault
}

// Round is a part of a chaos run. It ends when all events published in it have settled.
type Round struct {
	Number  int
	Settled bool // false if some event did not settle in time
	Lasted  time.Duration
	Events  int
	Faults  []faults.Fault
	Slow    time.Duration // the longest machine stall so far, if significant
	Lease   time.Duration // of the workers; assumed, until a service has taken one
	Vitals  Vitals        // of the worker that is never killed, if there is one
	Journal *journal.Journal
	// HandlersVisible says that the journal has all handlers of a service. See HandlerVariable.
	HandlersVisible bool
	// Unknown counts the commands on the protocol's collections that were not recognized, by name
	// and collection.
	Unknown map[string]int
	// Foreign says that the workers do not follow the protocol, so that no invariant applies.
	Foreign bool
	// Data is listed only after a trial. A random run names its collections as unlisted.
	Data Data
	// Unreached says why a trial has not had its fault or its hazard. Journal is nil if the trial
	// has not run at all.
	Unreached string
	// TriedFairness says that one topic has kept failing. Starved describes how it has kept the
	// others waiting, if it has.
	TriedFairness bool
	Starved       string
	// IsFirst says that no other trial has run on its bench.
	IsFirst bool
	// Trace has the steps of a trial.
	Trace Trace
	// Absent says why the queue has no window for the trial's fault.
	Absent string
	// Takeover is the time from the first fault until another worker had the job, and Recovery the
	// time until the workers' last write or call. Either is zero if that has not happened.
	Takeover, Recovery time.Duration
	// Probed names the worker that had the fault, if it was then offered a job. Idled is how long
	// it has left that job, or zero if it has taken it.
	Probed string
	Idled  time.Duration
	Probe  Trace // of that job, if the worker has left it

	victim  *process
	watches bool // a worker waits on a change stream
	visits  []visit
}

// roundTime is how long a round injects faults. settleTime is how long events may take to settle
// afterwards.
const (
	roundTime  = 15 * time.Second
	settleTime = time.Minute
)

// randomRunWorkload is the workload of Storm. One topic's handlers run long enough to renew their
// leases; most others fail their first attempt.
func randomRunWorkload() scenarios.Workload {
	const endless = 1 << 30
	ordered := engine.SubscribeOptions{OffsetReset: engine.Earliest, RetryDelay: 10 * time.Millisecond, MaxRetries: 100, RetryMultiplier: 1}
	unordered := ordered
	unordered.Unordered, unordered.RetryDelay = true, 500*time.Millisecond
	return scenarios.Workload{
		LockTimeout: 2 * time.Second, PollInterval: 200 * time.Millisecond,
		Workers: 16, HistoryRetention: time.Minute,
		Topics: []scenarios.TopicLoad{
			{Name: "order.created", Options: ordered, Events: endless, Pause: 250 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
			{Name: "order.logged", Options: ordered, Events: endless, Together: 10, Pause: time.Second}, // prefetches
			{
				Name: "order.packed", Options: unordered, Events: endless, Pause: 200 * time.Millisecond,
				Do: scenarios.Work{Time: 2400 * time.Millisecond},
			},
			{Name: "order.paid", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
			{Name: "order.sent", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
			{Name: "order.billed", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
		},
	}
}

// Storm injects random faults into running processes and passes each round to judge. An error from
// judge ends the run.
func Storm(ctx context.Context, options Options, plan Plan, judge func(*Round) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	load := randomRunWorkload()
	if options.Service != nil {
		load = scenarios.Workload{}
	}
	r, err := start(ctx, options, load)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.release(cancel)) }()
	r.addProcesses(plan.Workers)
	// Only the others crash. No worker of a service is exempt, as one may do all the work.
	r.processes[0].neverKilled = plan.Workers > 2 && options.Service == nil
	r.plan(plan.Faults...)
	if err := r.startProcesses(); err != nil {
		return err
	}
	if options.Service != nil && options.Service.Replace {
		r.tasks.Go(func() { r.replace(plan.Duration) })
	}
	var mix faultMix
	if len(plan.Faults) == 0 {
		mix = r.faultMix()
	}
	random, until := rand.New(rand.NewPCG(plan.Seed, 0)), time.Now().Add(plan.Duration)
	drops := rand.New(rand.NewPCG(plan.Seed, 1)) // of their own, so a seed keeps its other faults
	for number := 1; ; number++ {
		began := time.Now()
		last := time.Until(until) <= roundTime*3/2 || len(plan.Faults) > 0
		end := until
		if !last {
			end = began.Add(roundTime)
		}
		if len(plan.Faults) > 0 {
			r.awaitFaults(end)
		} else {
			r.injectRandom(mix, random, drops, end)
		}
		round, err := r.finish(last, r.recoveryLimit())
		if err != nil {
			return err
		}
		round.Number, round.Lasted = number, time.Since(began)
		// Unsettled events would disturb the next round.
		if err := judge(round); err != nil || last || !round.Settled {
			return err
		}
		r.restart(r.source())
	}
}

// transactionTime is how long MongoDB may keep a dead worker's transaction, by default: its
// lifetime, and the period of the task that aborts it.
const transactionTime = 90 * time.Second

// recoveryLimit is how long events may take to settle.
func (r *run) recoveryLimit() time.Duration {
	limit := settleTime + 10*r.lease()
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	if r.record.usesTransactions {
		limit += transactionTime
	}
	return limit
}

// source is the process that publishes, and workers are all others.
func (r *run) source() *process    { return r.processes[len(r.processes)-1] }
func (r *run) workers() []*process { return r.processes[:len(r.processes)-1] }

// startTime is how long workers may take to subscribe; some are compiled first.
const startTime = 2 * time.Minute

// readyTime is how long they may take to poll several times.
func (r *run) readyTime() time.Duration { return startTime + 6*r.sweepTime() }

// startProcesses starts the workers, and the publisher once they are ready to receive faults.
func (r *run) startProcesses() error {
	if err := r.startWorkers(); err != nil {
		return err
	}
	r.begin(r.source())
	return r.awaitLoad()
}

func (r *run) startWorkers() error {
	r.starting.Store(true)
	defer r.starting.Store(false)
	r.begin(r.workers()...)
	if err := r.awaitWorkers(); err != nil {
		return err
	}
	if r.options.Service != nil { // the reference worker is never busy for long
		r.tasks.Go(r.watchStarvation)
	}
	return nil
}

// awaitWorkers waits until all workers run and have subscribed.
func (r *run) awaitWorkers() error {
	var unready *process
	_, err := r.wait(r.readyTime(), func() bool {
		r.noticeForeignPolls()
		unready = r.unreadyWorker(true)
		return unready == nil
	})
	if err != nil || unready == nil {
		return cmp.Or(err, r.refuseForeign())
	}
	return fmt.Errorf("%w: %s did not subscribe or poll within %v; check that it uses the connection string that it is given%s",
		ErrWorker, unready.name, r.readyTime(), unready.stderr.quoted(r.options.URI))
}

// awaitLoad waits for the first event. The publisher may start slowly, or exit without publishing.
func (r *run) awaitLoad() error {
	_, err := r.wait(startTime, func() bool { return r.record.count() > 0 || r.source().isDone() })
	return err
}

// firstFaultGrace is extra time for the first fault to fire. Without it, a short run on a busy
// machine might inject none.
const firstFaultGrace = 10 * time.Second

// injectRandom injects one fault after another until the deadline.
func (r *run) injectRandom(mix faultMix, random, drops *rand.Rand, until time.Time) {
	for end := until.Add(firstFaultGrace); r.runningBefore(end); end = until {
		pause, fault := mix.next(random)
		sleep(r.context, pause)
		for hitsPrimary(fault.Kind) && r.failovers.Load() > 0 && r.runningBefore(end) {
			sleep(r.context, pollInterval)
		}
		r.faults.add(fault)
		if drop, ok := nextDrop(drops); ok {
			r.drops.add(drop)
		}
		for waited := time.Duration(0); r.runningBefore(end) && len(r.faults.remaining()) > 0; waited += pollInterval {
			if sleep(r.context, pollInterval); waited >= maxPointWait {
				r.faults.allowAnyPoint()
			}
		}
	}
	r.clearFaults()
}

// awaitFaults waits until all faults have fired, or until the deadline.
func (r *run) awaitFaults(until time.Time) {
	for r.runningBefore(until) && len(r.faults.remaining()) > 0 {
		sleep(r.context, pollInterval)
	}
	r.faults.clear()
}

func (r *run) runningBefore(until time.Time) bool {
	return time.Now().Before(until) && r.context.Err() == nil && len(r.errs) == 0
}

// maxPointWait is how long a fault waits for its injection point. After that it fires at the next
// eligible one.
const maxPointWait = 500 * time.Millisecond

// finish stops the publisher, waits for all events to settle and ends the round. The last round
// also stops the workers.
func (r *run) finish(last bool, timeout time.Duration) (*Round, error) {
	source := r.source()
	source.terminate(true)
	settled, err := r.settle(timeout, func() bool { return source.alive(0) == nil })
	if err != nil {
		return nil, err
	}
	vitals := r.vitals()
	reason := "everything has ended"
	if last {
		reason = r.close()
	}
	events := r.record.count()
	finished, err := r.nextRound(reason)
	if err != nil {
		return nil, err
	}
	round := &Round{
		Settled: settled, Events: events, Faults: finished.injected, Slow: time.Duration(r.maxStall.Load()),
		Lease: r.lease(), Vitals: vitals, Unknown: finished.unknown, visits: finished.visits,
		Foreign: r.record.isForeign(), TriedFairness: finished.failing.topic != "", Starved: finished.failing.starved,
		Trace: finished.trace, victim: finished.victim,
	}
	if r.options.Service != nil {
		round.Data.Unlisted = r.writtenSources()
	}
	if r.options.Service != nil && !round.Foreign {
		finished.complete = func(events []journal.Event) []journal.Event {
			round.HandlersVisible = r.record.seesHandlers(finished)
			if round.HandlersVisible {
				return completeHandlers(events)
			}
			return withoutHandlers(events)
		}
	}
	round.Journal = r.journal(finished)
	return round, nil
}

// count returns the number of events in this round.
func (r *record) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.events)
}
