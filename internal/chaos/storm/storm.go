// Package storm runs workers of the protocol under a steady load, with random faults or with those
// of a scenario. Only their journals are judged.
package storm

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Plan configures a chaos run with random faults.
type Plan struct {
	Workers  int
	Duration time.Duration // how long faults are injected
	Seed     uint64        // determines the sequence of faults
}

// Round is a part of a random run.
type Round struct {
	*player.Round
	Number int
	Vitals Vitals // of the worker that is never killed, if there is one
}

// roundTime is how long a round injects faults.
const roundTime = 15 * time.Second

// randomRunWorkload is the workload of Run. One topic's handlers run long enough to renew their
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

// director leaves the commands and calls to the planned faults, and varies the handlers that post
// their events.
type director struct {
	run       *player.Run
	isBuiltIn bool // its workload varies its handlers
	posts     atomic.Int64
}

var protocolQueue = queue.Protocol()

func (*director) Queue() *queue.Description                                          { return protocolQueue }
func (*director) Jobs() int                                                          { return 0 }
func (*director) Record(*player.Process, history.Step)                               {}
func (*director) Compares(*player.Process, *history.Step, *provider.Call, bool) bool { return false }
func (*director) Send(_ *player.Process, _ *history.Step, send func())               { send() }

func (*director) Around(_ context.Context, _ *player.Op, perform func() player.Outcome) player.Outcome {
	return perform()
}

// Script spares a service that has a backlog: an ordered topic would otherwise never catch up.
func (d *director) Script(event player.PostedEvent) rows.Script {
	if d.isBuiltIn {
		return rows.Script{}
	}
	n, backlog := d.posts.Add(1), d.run.Journal.Unsettled()
	switch {
	case event.Attempt > 1 || backlog > 100:
		return rows.Script{}
	case backlog > 10:
		return rows.Script{Hold: rows.BacklogHold / 10}
	case n%20 == 0:
		return rows.Script{Leases: 2}
	}
	return rows.Script{Fails: n%5 == 0, Hold: rows.BacklogHold}
}

// Run injects random faults into running processes and passes each round to judge. An error from
// judge ends the run.
func Run(ctx context.Context, options player.Options, plan Plan, judge func(*Round) error) (err error) {
	if options.Service.IsBuiltIn() {
		options.Workload = randomRunWorkload()
	}
	d := &director{isBuiltIn: options.Service.IsBuiltIn()}
	r, err := player.Start(ctx, options, plan.Workers, d)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	d.run = r
	var spared *rig.Program
	if plan.Workers > 2 && options.Service.IsBuiltIn() { // one worker of a service may do all the work
		spared = r.Workers()[0]
		r.Faults.Spare(spared)
	}
	if err := r.StartWorkers(); err != nil {
		return err
	}
	r.Publisher().Start()
	if err := r.AwaitLoad(); err != nil {
		return err
	}
	if s := options.Service; s.Replace {
		r.Go(func() { upgrade(r, len(s.Workers), plan.Duration) })
	}
	// The drops have a generator of their own, so that a seed keeps its other faults.
	in := injector{run: r, mix: mixFor(r, options), random: rand.New(rand.NewPCG(plan.Seed, 0)), drops: rand.New(rand.NewPCG(plan.Seed, 1))}
	until := time.Now().Add(plan.Duration)
	for number := 1; ; number++ {
		began := time.Now()
		isLast := time.Until(until) <= roundTime*3/2
		if isLast {
			in.injectUntil(until)
		} else {
			in.injectUntil(began.Add(roundTime))
		}
		settled, err := r.Drain(r.RecoveryLimit())
		if err != nil {
			return err
		}
		round := &Round{Number: number, Vitals: vitalsOf(spared)}
		if round.Round, err = r.EndRound(settled, isLast); err != nil {
			return err
		}
		round.Lasted = time.Since(began)
		// Unsettled events would disturb the next round.
		if err := judge(round); err != nil || isLast || !settled {
			return err
		}
		r.Publisher().Start()
	}
}

// upgrade rolls the workers through each version, spread over a time.
func upgrade(r *player.Run, versions int, within time.Duration) {
	pause := within / time.Duration((versions-1)*len(r.Programs)+1)
	for range versions - 1 {
		for _, program := range r.Programs {
			rig.Sleep(r.Context, pause)
			if !program.IsPublisher() && r.Context.Err() == nil {
				r.Upgrade(program)
			}
		}
	}
}

// firstFaultGrace is extra time for the first fault to fire. Without it, a short run on a busy
// machine might inject none.
const firstFaultGrace = 10 * time.Second

// maxPointWait is how long a fault waits for its injection point. After that it fires at the next
// eligible one.
const maxPointWait = 500 * time.Millisecond

// injector injects one random fault after another.
type injector struct {
	run           *player.Run
	mix           faultMix
	random, drops *rand.Rand
}

func (in injector) injectUntil(until time.Time) {
	r := in.run
	isBefore := func(end time.Time) bool { return time.Now().Before(end) && !r.HasFailed() }
	for end := until.Add(firstFaultGrace); isBefore(end); end = until {
		pause, fault := in.mix.next(in.random)
		rig.Sleep(r.Context, pause)
		for rig.HitsPrimary(fault.Kind) && r.IsFailingOver() && isBefore(end) {
			rig.Sleep(r.Context, rig.PollInterval)
		}
		r.Plan(fault)
		if drop, ok := nextDrop(in.drops); ok {
			r.Plan(drop)
		}
		for waited := time.Duration(0); isBefore(end) && len(r.Faults.Remaining()) > 0; waited += rig.PollInterval {
			rig.Sleep(r.Context, rig.PollInterval)
			if waited >= maxPointWait {
				r.Faults.AllowAnyPoint(injectionPoints)
			}
		}
	}
	r.ClearFaults()
}
