package bench

// The start of a bench. The first one finds out whether the workers follow the protocol, and runs
// the control without a job.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// warmUp starts the workers, unless they are known to be foreign: each trial then starts those
// that it needs.
func (b *Bench) warmUp() error {
	r := b.run
	if r.IsForeign() {
		return nil
	}
	if err := b.staff(!b.Queue().HasLife); err != nil {
		return err
	}
	if r.IsForeign() {
		return b.learnRoutine()
	}
	startup := b.log.soFar()
	round, err := b.Try(rows.Trial{})
	b.stage.Store(nil)
	switch {
	case err != nil:
		return err
	case r.IsForeign(): // some show that only at their first claim
		if err := r.Pause(minQuiet); err != nil {
			return err
		}
		b.forgetTraffic()
		b.log.take()
		return b.learnRoutine()
	case !round.Settled:
		return fmt.Errorf("%w: without any fault, no delivery was completed in %v; check the topic of --publish. %s",
			rig.ErrInconclusive, round.Lasted.Round(time.Second), round.Trace.AdviceOnFailure())
	}
	b.WarmUp = round
	if b.Queue().HasLife || b.service.Load != "" {
		return nil
	}
	return b.learnIdle(startup)
}

// staff starts one worker of each command, or else all workers.
func (b *Bench) staff(isAlone bool) error {
	r, count := b.run, b.workers
	if isAlone {
		count = min(count, max(1, len(b.service.Workers)))
	}
	if count <= len(r.Workers()) {
		return nil
	}
	r.LimitWorkers(count)
	if err := r.StartWorkers(); err != nil || b.Queue().IsProtocol() {
		return err
	}
	// A worker may poll for its first topic while it still subscribes to the next.
	_, err := r.Wait(queue.PollingTime, func() bool {
		running, areAll := r.RunningWorkers()
		return areAll && !slices.ContainsFunc(running, func(p *player.Process) bool { return p.Traffic.IsStarting(b.Queue(), r.Now()) })
	})
	r.ForgetVisits() // no trial can reach what a worker sends only at its start
	return err
}

func (b *Bench) forgetTraffic() {
	running, _ := b.run.RunningWorkers()
	for _, p := range running {
		p.Traffic.Forget(b.run.Now())
	}
}

// learnRoutine watches foreign workers until they are idle, and gives the profile its first
// description. If time is cheap, a write that comes once a minute shows twice.
func (b *Bench) learnRoutine() error {
	const enoughChanges = 30
	r := b.run
	if err := b.linger(2*b.sweepTime(), 20*time.Second, func() bool { return b.log.times().background > enoughChanges }); err != nil {
		return err
	}
	var routine queue.Routine
	inTime, err := r.Wait(r.ReadyTime(), func() bool {
		routine = r.Routine()
		return len(routine) > 0
	})
	switch why := r.Journal.Foreign(); {
	case err != nil:
		return err
	case !inTime:
		return fmt.Errorf("%w: the workers poll no collection", rig.ErrWorker)
	case b.service.Publisher == "" && len(r.Journal.Prefixes()) != 1:
		return fmt.Errorf("%w: --publish cannot reach your service's queue: %s; give --publisher COMMAND", rig.ErrWorker, why)
	default:
		b.profile.SetQueue(routine.Describe(why, b.service.Queue))
	}
	if b.log.times().background > 0 { // they may sign off, or clean up after a dead worker
		if err := b.restartIdleWorkers(); err != nil {
			return err
		}
	}
	return b.learnIdle(nil)
}

func (b *Bench) restartIdleWorkers() error {
	if err := b.whileWorkersAreDown(func() error { return nil }); err != nil {
		return err
	}
	if p := b.run.Workers()[0].Running(); p != nil && b.Skips() { // a dead leader holds the others up for its lease
		p.Kill(rows.RestartAfter)
	}
	return b.run.AwaitWorkers()
}

// day is long enough for a daily job to run, and for a date to change.
const day = 26 * time.Hour

// learnIdle is the control without a job. If time is cheap, it lasts a day.
func (b *Bench) learnIdle(startup history.Trace) error {
	const maxSkips = 100
	span := maxSkips * b.maxSkip()
	if b.maxSkip() == queue.MaxSkip {
		span = day
	}
	if err := b.idle(span); err != nil {
		return err
	}
	trace, _ := b.log.take()
	b.profile.SetQueue(b.Queue().WithIdle(slices.Concat(startup, trace)))
	b.forgetTraffic()
	return nil
}

// idle skips a span in which no job runs. In real time it does nothing. A busy machine must not cut
// it short, or a daily job would later look like a harm, so it goes on while the clock still skips.
func (b *Bench) idle(span time.Duration) error {
	const maxChanges, withoutSkip, inAll = 2000, 20 * time.Second, 3 * time.Minute
	if !b.Skips() {
		return nil
	}
	b.isIdling = true
	skipped, skippedAt := b.run.Clock.Skipped(), time.Now()
	err := b.linger(span, inAll, func() bool {
		if now := b.run.Clock.Skipped(); now > skipped+time.Second {
			skipped, skippedAt = now, time.Now()
		}
		return b.log.times().background > maxChanges || time.Since(skippedAt) > withoutSkip
	})
	b.isIdling = false
	b.log.noteStep(b.run.Now())
	if err != nil {
		return err
	}
	return b.run.Pause(minQuiet) // what the last skip has made due
}
