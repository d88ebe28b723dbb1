package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Plan says what a storm of drawn faults is like.
type Plan struct {
	Workers  int
	Duration time.Duration // how long faults strike
	Seed     uint64        // draws them, in the same order every time
	// Faults strike once each, in the place of drawn ones. Then the storm is over.
	Faults []faults.Fault
}

// Round is a part of a storm: in the end everything that was published in it has ended.
type Round struct {
	Number  int
	Settled bool // or else something has not ended in time
	Lasted  time.Duration
	Events  int
	Faults  []faults.Fault
	Slow    time.Duration // the longest that the machine stood still until then, if that was long
	Vitals  Vitals        // of the worker that is never killed, if there is one
	Journal *journal.Journal
}

// roundTime is how long faults strike in a round, and settleTime how long everything may take to
// end after the last of them.
const (
	roundTime  = 15 * time.Second
	settleTime = time.Minute
)

// stormLoad is what the processes of a storm do. The handlers of one topic take so long that their
// leases are renewed, those of the others fail at first.
func stormLoad() scenarios.Workload {
	const endless = 1 << 30
	ordered := engine.SubscribeOptions{OffsetReset: engine.Earliest, RetryDelay: 10 * time.Millisecond, MaxRetries: 100, RetryMultiplier: 1}
	unordered := ordered
	unordered.Unordered, unordered.RetryDelay = true, 500*time.Millisecond
	return scenarios.Workload{LockTimeout: 2 * time.Second, PollInterval: 200 * time.Millisecond, Workers: 16, HistoryRetention: time.Minute, Topics: []scenarios.TopicLoad{
		{Name: "order.created", Options: ordered, Events: endless, Pause: 250 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
		{Name: "order.logged", Options: ordered, Events: endless, Together: 10, Pause: time.Second}, // prefetches
		{Name: "order.packed", Options: unordered, Events: endless, Pause: 200 * time.Millisecond, Do: scenarios.Work{Time: 2400 * time.Millisecond}},
		{Name: "order.paid", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
		{Name: "order.sent", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
		{Name: "order.billed", Options: unordered, Events: endless, Pause: 4 * time.Millisecond, Do: scenarios.Work{FailFirst: 1}},
	}}
}

// Storm lets drawn faults strike processes at work, and passes each round to judge, which may end
// the storm by an error.
func Storm(ctx context.Context, options Options, plan Plan, judge func(*Round) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	load := stormLoad()
	if options.Service != nil {
		load = scenarios.Workload{}
	}
	r, err := start(ctx, options, load)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.release(cancel)) }()
	r.man(plan.Workers)
	// The others have to die. Of a service one worker may do everything, and is not spared.
	r.processes[0].spared = plan.Workers > 2 && options.Service == nil
	r.faults.add(plan.Faults...)
	if err := r.open(); err != nil {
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
			r.injectRandom(mix, random, end)
		}
		round, err := r.finish(last)
		if err != nil {
			return err
		}
		round.Number, round.Lasted = number, time.Since(began)
		// what has not ended would disturb the next round
		if err := judge(round); err != nil || last || !round.Settled {
			return err
		}
	}
}

// startTime is how long workers may take until they have subscribed: some are compiled first.
const startTime = 2 * time.Minute

// open begins the workers, and what gives them work once they are ready: before that, nobody is
// there to be struck.
func (r *run) open() error {
	source := len(r.processes) - 1
	r.opening.Store(true)
	r.begin(r.processes[:source]...)
	ready, err := r.wait(startTime, func() bool { return r.idle(true) == nil })
	if err != nil {
		return err
	}
	if p := r.idle(true); !ready && p != nil {
		return fmt.Errorf("%w: %s did not subscribe within %v; check that it uses the connection string that it is given%s",
			ErrWorker, p.name, startTime, p.said.quoted(r.options.URI))
	}
	r.opening.Store(false)
	r.begin(r.processes[source])
	// it may take its time, too, or end without an event
	_, err = r.wait(startTime, func() bool { return r.record.count() > 0 || r.processes[source].isDone() })
	return err
}

// firstWaits is how much longer the first fault may wait for its place than the others: a short
// storm on a busy machine would have none.
const firstWaits = 10 * time.Second

// injectRandom injects one fault after another until a time.
func (r *run) injectRandom(mix faultMix, random *rand.Rand, until time.Time) {
	for end := until.Add(firstWaits); r.goesOn(end); end = until {
		pause, fault := mix.next(random)
		sleep(r.context, pause)
		for hitsPrimary(fault.Kind) && r.failovers.Load() > 0 && r.goesOn(end) {
			sleep(r.context, look)
		}
		r.faults.add(fault)
		for waited := time.Duration(0); r.goesOn(end) && len(r.faults.left()) > 0; waited += look {
			if sleep(r.context, look); waited >= mostWaited {
				r.faults.hurry()
			}
		}
	}
	r.faults.clear()
}

// awaitFaults waits until each of the faults has struck, or until a time.
func (r *run) awaitFaults(until time.Time) {
	for r.goesOn(until) && len(r.faults.left()) > 0 {
		sleep(r.context, look)
	}
	r.faults.clear()
}

func (r *run) goesOn(until time.Time) bool {
	return time.Now().Before(until) && r.context.Err() == nil && len(r.problems) == 0
}

// mostWaited is how long a fault waits for somebody to come to its place. Then it strikes at the
// next where it can.
const mostWaited = 500 * time.Millisecond

// finish ends a round: nobody publishes until everything has ended. The last round also ends the
// workers.
func (r *run) finish(last bool) (*Round, error) {
	source := r.processes[len(r.processes)-1]
	source.leave(true)
	settled, err := r.settle(settleTime+10*r.lease(), func() bool { return source.present(0) == nil })
	if err != nil {
		return nil, err
	}
	vitals := r.vitals()
	reason := "everything has ended"
	if last {
		reason = r.close()
	}
	events := r.record.count()
	over, err := r.turn(reason)
	if err != nil {
		return nil, err
	}
	if !last {
		source.stay()
		r.begin(source)
	}
	return &Round{Settled: settled, Events: events, Faults: over.injected, Slow: time.Duration(r.slow.Load()), Vitals: vitals, Journal: r.journal(over)}, nil
}

// count is how many events there are in this round.
func (r *record) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.events)
}
