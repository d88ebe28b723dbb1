package bench

// The start of a bench. The first one finds out whether the workers follow the protocol, and if
// not, what they do while they are idle.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

func (b *Bench) warmUp() (err error) {
	r := b.run
	if err := r.StartWorkers(); err != nil {
		return err
	}
	if !b.Queue().IsProtocol() {
		return cmp.Or(b.awaitRoutine(), b.takeBaseline())
	}
	if err := b.takeBaseline(); err != nil {
		return err
	}
	if r.IsForeign() {
		return b.learnRoutine()
	}
	round, err := b.Try(rows.Trial{})
	switch {
	case err != nil:
		return err
	case r.IsForeign(): // some show that only at their first claim
		if err := r.Pause(minQuiet); err != nil {
			return err
		}
		running, _ := r.RunningWorkers()
		for _, p := range running {
			p.Traffic.Forget(r.Now())
		}
		return b.learnRoutine()
	case !round.Settled:
		return fmt.Errorf("%w: without any fault, no delivery was completed in %v; check the topic of --publish",
			rig.ErrInconclusive, round.Lasted.Round(time.Second))
	}
	b.WarmUp = round
	return nil
}

// awaitRoutine waits until the workers of a known queue send only its polls. One may poll for its
// first topic while it still subscribes to the next.
func (b *Bench) awaitRoutine() error {
	r := b.run
	_, err := r.Wait(queue.PollingTime, func() bool {
		running, areAll := r.RunningWorkers()
		return areAll && !slices.ContainsFunc(running, func(p *player.Process) bool { return p.Traffic.IsStarting(b.Queue(), r.Now()) })
	})
	return err
}

// learnRoutine watches foreign workers until they are idle, and gives the profile its first
// description.
func (b *Bench) learnRoutine() error {
	r := b.run
	if err := b.watchIdleWorkers(); err != nil {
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
		return nil
	}
}

// watchIdleWorkers lets time pass, if that costs little, until a write that comes once a minute has
// shown twice. Frequent writes make that slow, and are known sooner.
func (b *Bench) watchIdleWorkers() error {
	const enoughChanges = 30
	_, err := b.run.Wait(2*b.sweepTime(), func() bool {
		changes := 0
		for _, step := range b.log.soFar() {
			if step.Changes && step.At > queue.PollingTime {
				changes++
			}
		}
		return changes > enoughChanges
	})
	return err
}
