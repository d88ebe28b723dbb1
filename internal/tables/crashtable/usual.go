package crashtable

// What the subject of a crash table does without faults. Its checkers compare other runs with that.

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// usualSeed is fixed, so that a run's verdict depends only on its own plan and seed.
const usualSeed = 1

// NeedsUsual ends the first run of a search, once its world turns out to be that of a table.
type NeedsUsual struct {
	// These are the fields of the Subject.
	Prepare func(scene string, play Player) (Prepared, error)
	Learn   func(Player) error
	SceneOf func(name string) Scene
}

func (*NeedsUsual) Error() string { return "the crash table has yet to see a run without faults" }

// Usuals has what the runs without faults have shown.
type Usuals struct {
	// general is nil until the first run of a search has asked for it. No other runs meanwhile.
	general *history.Usual
	// compares says that the subject has learned its references.
	compares bool
	sceneOf  func(name string) Scene
	prepare  func(scene string, play Player) (Prepared, error)
	// workloads has the *history.Usual of each workloadRun.
	workloads sync.Map
	// controls has the history.Control of each run that needs one.
	controls sync.Map
	// experiments has the outcome.Outcome of each experimentRun.
	experiments sync.Map
}

// workloadRun names a run, such as the fault-free one of a workload.
type workloadRun struct {
	trial string
	seed  uint64
}

// Player runs the world once without faults.
type Player func(Variation) error

// Variation is how such a run differs from others.
type Variation struct {
	// Seed gives the random numbers. Schedule gives the order of goroutines, unless it is zero.
	Seed, Schedule uint64
	// Shift moves the clock ahead.
	Shift time.Duration
	// ShuffledMaps names the processes in which each range over a map has its own order.
	ShuffledMaps []string
	// Holds are stalls that only choose among sequential orders.
	Holds []faults.Fault
	// MustPass makes a violation the error ErrViolated. A panic is none: before the end of the
	// workload it leaves the run incomplete, and at the last shutdown it does not affect the
	// result.
	MustPass bool
}

func (v Variation) request() runner.Request {
	request := runner.Aside(faults.Plan{Scene: Generated}, v.Seed)
	request.Schedule = v.Schedule
	request.Shift = v.Shift
	request.Plan.Faults = slices.Clone(v.Holds)
	for _, process := range v.ShuffledMaps {
		shuffle := faults.Fault{Kind: faults.MapOrder, Process: process, Point: faultspec.ProcessStart, Position: faults.Before, Occurrence: 1}
		request.Plan.Faults = append(request.Plan.Faults, shuffle)
	}
	return request
}

// ErrViolated is explained at Variation.MustPass.
var ErrViolated = errors.New("an invariant is violated without a fault")

// play is a Player.
func (simulate Simulate) play(v Variation) error {
	result, err := simulate(v.request())
	isNoPanic := func(violation finding.Violation) bool { return violation.Property != finding.NoPanic }
	if err == nil && v.MustPass && slices.ContainsFunc(result.Violations, isNoPanic) {
		return ErrViolated
	}
	return err
}

// Learn plays the runs that a subject needs. lease is that of the options, or zero. leasesOf finds
// those that the commands of a run show.
func (u *Usuals) Learn(need *NeedsUsual, simulate Simulate, lease time.Duration, leasesOf func(*journal.Journal) []time.Duration) error {
	u.general = &history.Usual{}
	u.sceneOf = need.SceneOf
	u.prepare = need.Prepare
	if need.Learn != nil {
		err := need.Learn(simulate.play)
		u.compares = true
		return err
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
// workload, and so do the outcomes that need no fault. A table has played that already, and a
// single plan plays it here.
func (u *Usuals) For(trial search.Trial, simulate Simulate) *history.Usual {
	dependsOnWorkload := u.compares || Test{Scene: trial.Plan.Scene}.IsScripted()
	if u.general == nil || !dependsOnWorkload {
		return u.general
	}
	usual := *u.withoutFaults(trial, simulate)
	usual.OfExperiment = u.experimentsOf(trial)
	if u.controlScene(trial) != "" {
		usual.Control = u.control(trial, simulate)
	}
	return &usual
}

func (u *Usuals) withoutFaults(trial search.Trial, simulate Simulate) *history.Usual {
	scene := u.SceneOf(trial.Plan.Scene)
	switch {
	case scene.IsControl, scene.Control != "":
		return u.general
	case scene.IsDeferred, scene.HasOwnReferences:
		_, _ = u.prepare(scene.Name, simulate.play) // the plan's own run reports an error
	}
	if len(trial.Plan.Faults) > 0 {
		return u.ofWorkload(TrialOf(trial.Plan).WithoutFaults(), trial.Seed, simulate)
	}
	usual := *u.general // this is the run that shows the rest
	usual.Unfair = false
	if scene.RepliesOf != "" {
		usual.Replies = u.ofWorkload(Trial{Scene: scene.RepliesOf}, trial.Seed, simulate).Replies
	}
	return &usual
}

func (u *Usuals) ofWorkload(workload Trial, seed uint64, simulate Simulate) *history.Usual {
	key := workloadRun{workload.Key(), seed}
	if _, known := u.workloads.Load(key); !known {
		result, _ := simulate(runner.Aside(workload.Plan(), seed)) // the plan's own run reports an error
		u.note(workload, seed, result.Run)
	}
	usual, _ := u.workloads.Load(key)
	return usual.(*history.Usual)
}

// note takes the run of a workload without faults, which may be nil.
func (u *Usuals) note(workload Trial, seed uint64, run *Run) {
	usual := *u.general
	usual.Unfair = false
	if run != nil {
		learned := run.Learned(nil)
		usual.Unfair = learned.Unfair
		usual.Endings = learned.Endings
		usual.WritesBeforeClaim = run.writesBeforeClaim
		usual.Replies = run.Replies
	}
	u.workloads.Store(workloadRun{workload.Key(), seed}, &usual)
}
