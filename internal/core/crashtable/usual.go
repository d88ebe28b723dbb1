package crashtable

// What the subject of a crash table does without faults. Its checkers compare other runs with that.

import (
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// usualSeed is fixed, so that a run's verdict depends only on its own plan and seed.
const usualSeed = 1

// NeedsUsual ends the first run of a search, once its world turns out to be that of a table.
type NeedsUsual struct {
	// Learn is that of the Subject.
	Learn func(Player) error
}

func (*NeedsUsual) Error() string { return "the crash table has yet to see a run without faults" }

// Usuals has what the runs without faults have shown.
type Usuals struct {
	// general is nil until the first run of a search has asked for it. No other runs meanwhile.
	general *history.Usual
	unfair  sync.Map // by sceneRun
}

// sceneRun names the fault-free run of a scene.
type sceneRun struct {
	scene string
	seed  uint64
}

// Learn plays the runs that a subject needs. lease is that of the options, or zero. leasesOf finds
// those that the commands of a run show.
func (u *Usuals) Learn(need *NeedsUsual, simulate Simulate, lease time.Duration, leasesOf func(*journal.Journal) []time.Duration) error {
	u.general = &history.Usual{}
	if need.Learn != nil {
		return need.Learn(func(seed uint64, shift time.Duration) error {
			request := runner.Aside(faults.Plan{Scene: Generated}, seed)
			request.Shift = shift
			_, err := simulate(request)
			return err
		})
	}
	result, err := simulate(runner.Aside(faults.Plan{}, usualSeed))
	if err != nil || result.Run == nil {
		return err
	}
	usual := result.Run.Learned(leasesOf(result.Journal))
	if lease > 0 {
		usual.Lease = lease
	}
	u.general = &usual
	return nil
}

// For returns nil if that is yet to be learned. Whether every process gets its turn depends on the
// scene. A table has played that without faults already, and a single plan plays it here.
func (u *Usuals) For(trial search.Trial, simulate Simulate) *history.Usual {
	if u.general == nil || !(Test{Scene: trial.Plan.Scene}).IsScripted() {
		return u.general
	}
	usual := *u.general
	usual.Unfair = len(trial.Plan.Faults) > 0 && u.isUnfair(sceneRun{trial.Plan.Scene, trial.Seed}, simulate)
	return &usual
}

func (u *Usuals) isUnfair(key sceneRun, simulate Simulate) bool {
	if known, ok := u.unfair.Load(key); ok {
		return known.(bool)
	}
	result, _ := simulate(runner.Aside(faults.Plan{Scene: key.scene}, key.seed)) // the plan's own run reports an error
	unfair := result.Run != nil && result.Run.Learned(nil).Unfair
	u.unfair.Store(key, unfair)
	return unfair
}
