package simtest

// What the subject of a crash table does without faults. Its checkers compare other runs with that.

import (
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// usualSeed is fixed, so that a run's verdict depends only on its own plan and seed.
const usualSeed = 1

// needsUsual ends the first run of a search, once its world turns out to be that of a table.
type needsUsual struct {
	learn func(crashtable.Player) error // nil unless the table has references of its own
}

func (*needsUsual) Error() string { return "the crash table has yet to see a run without faults" }

// usualRuns has what the runs without faults have shown.
type usualRuns struct {
	// general is nil until the first run of a search has asked for it. No other runs meanwhile.
	general *history.Usual
	unfair  sync.Map // by sceneRun
}

// sceneRun names the fault-free run of a scene.
type sceneRun struct {
	scene string
	seed  uint64
}

// runAside runs a plan that counts for nothing in the report.
func (s subject) runAside(plan faults.Plan, seed uint64) (run *crashtable.Run, outcome *finding.Outcome, err error) {
	s.rerun = true
	s.uncounted = true
	s.patient = false
	s.stopAt = nil
	s.judged = func(r *crashtable.Run) { run = r }
	outcome, err = s.Run(plan, seed, world.Hooks{})
	return run, outcome, err
}

func (s subject) learnUsual(need *needsUsual) error {
	s.seen.usual.general = &history.Usual{}
	if need.learn != nil {
		return need.learn(func(seed uint64, shift time.Duration) error {
			s.start = s.options.start().Add(shift)
			_, _, err := s.runAside(faults.Plan{Scene: crashtable.Generated}, seed)
			return err
		})
	}
	run, outcome, err := s.runAside(faults.Plan{}, usualSeed)
	if err != nil || run == nil {
		return err
	}
	usual := run.Learned(leases(outcome.Journal))
	if s.options.Lease > 0 {
		usual.Lease = s.options.Lease
	}
	s.seen.usual.general = &usual
	return nil
}

// usualFor returns nil if that is yet to be learned. Whether every process gets its turn depends on
// the scene. A table has played that without faults already, and a single plan plays it here.
func (s subject) usualFor(plan faults.Plan, seed uint64) *history.Usual {
	general := s.seen.usual.general
	if general == nil || !(crashtable.Test{Scene: plan.Scene}).IsScripted() {
		return general
	}
	usual := *general
	usual.Unfair = len(plan.Faults) > 0 && s.isUnfair(sceneRun{plan.Scene, seed})
	return &usual
}

func (s subject) isUnfair(key sceneRun) bool {
	if known, ok := s.seen.usual.unfair.Load(key); ok {
		return known.(bool)
	}
	run, _, _ := s.runAside(faults.Plan{Scene: key.scene}, key.seed) // the plan's own run reports an error
	unfair := run != nil && run.Learned(nil).Unfair
	s.seen.usual.unfair.Store(key, unfair)
	return unfair
}
