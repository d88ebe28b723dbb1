package bench

// The load of a trial: its events are published, and handled.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// loadUntilFault repeats the load of a trial until its fault has been injected, or its patience
// has run out. It reports false if the events did not settle in time.
func (b *Bench) loadUntilFault(trial *rows.Trial) (settled bool, err error) {
	r := b.run
	defer r.ClearFaults()
	if b.service.Load != "" {
		b.stage.Store(b.newStage(trial))
		r.Publisher().Start()
		if err := r.AwaitLoad(); err != nil {
			return false, err
		}
		_, err := r.Wait(trial.Patience, r.Journal.HasInjected)
		return true, err
	}
	for deadline := r.Now() + trial.Patience; ; {
		settled, err := b.load(trial)
		if err != nil || !settled || len(trial.Faults) == 0 || r.Journal.HasInjected() || r.Now() >= deadline {
			return settled, err
		}
	}
}

// load publishes the events of a trial once, and waits for their effects.
func (b *Bench) load(trial *rows.Trial) (settled bool, err error) {
	r := b.run
	if err := b.undoWrites(); err != nil {
		return false, err
	}
	s := b.newStage(trial)
	b.stage.Store(s)
	if s.RefusesPolls {
		if err := b.awaitRefusedPolls(s); err != nil {
			return false, err
		}
	}
	if idle := player.ProcessOf(r.Workers()[0]); s.CutsConnections && idle != nil {
		idle.Inject(faults.Partition, faults.Before, "the job is published")
	}
	b.log.noteStep(r.Now())
	if trial.IsNextDay {
		err = b.whileWorkersAreDown(b.publishNextDay)
	} else if trial.Outage {
		err = b.whileWorkersAreDown(b.publish)
	} else {
		err = b.publish()
	}
	if err != nil {
		return false, err
	}
	if s.OnlyFor != "" {
		if err := b.linger(b.patience(), 2*rig.SettleTime, s.tookJob.isSet); err != nil {
			return false, err
		}
		s.over.set()
	}
	if !s.queue.IsProtocol() {
		return b.awaitRest(trial)
	}
	// Once the protocol's deliveries have settled, only a stale handler can still write or report.
	settled, err = r.AwaitSettled(r.RecoveryLimit(), r.Publisher().IsDone)
	if err == nil && settled && (len(r.WrittenSources()) > 0 || trial.Script.UntilLost) {
		_, err = b.awaitQuiet(trial, r.Lease()/4, 2*r.Lease())
	}
	return settled, err
}

func (b *Bench) publishNextDay() error {
	if b.maxSkip() == queue.MaxSkip {
		if err := b.idle(day); err != nil {
			return err
		}
	}
	return b.publish()
}

func (b *Bench) publish() error {
	publisher := b.run.Publisher()
	publisher.Start()
	inTime, err := b.run.Wait(player.StartTime, publisher.IsDone)
	if err != nil || inTime {
		return err
	}
	cause := "it has written nothing"
	if slices.ContainsFunc(b.log.soFar(), func(s history.Step) bool { return s.Process == history.Publisher && s.Changes }) {
		cause = "it has written its jobs, so let it close its clients and end"
	}
	return fmt.Errorf("%w: the publisher has not exited within %v: %s%s", rig.ErrWorker, player.StartTime, cause, publisher.Stderr())
}

// whileWorkersAreDown shuts the workers down, calls do, and starts them again.
func (b *Bench) whileWorkersAreDown(do func() error) error {
	r := b.run
	b.stopAll()
	isRunning := func(worker *rig.Program) bool { return !worker.IsDone() }
	if _, err := r.Wait(player.StartTime, func() bool { return !slices.ContainsFunc(r.Workers(), isRunning) }); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	for _, worker := range r.Workers() {
		worker.Start()
	}
	return r.AwaitWorkers()
}
