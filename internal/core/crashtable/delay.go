package crashtable

// A fault or a retry delays the rest of a flow, which can do harm by itself: a token expires, or a
// date crosses midnight. So a run that fails gets a control run without faults, in which each
// request is sent once, but as late as in that run. The control run only names the harm.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

const adviceOnDelay = "Look for something that expires, or for a time that crosses into another day: runs begin at midnight UTC"

// delayedRun names a control run. Many faults lead to the same timetable, and so share one.
type delayedRun struct {
	timetable string
	seed      uint64
}

func delayedRunOf(trial search.Trial, timetable history.Timetable) delayedRun {
	return delayedRun{fmt.Sprint(timetable), trial.Seed}
}

// delayedFor returns history.Usual.Delayed.
func (u *Usuals) delayedFor(trial search.Trial) func(history.Timetable) (outcome.Outcome, bool) {
	return func(timetable history.Timetable) (o outcome.Outcome, isKnown bool) {
		hooks.Runtime.Outside(func() { // what other runs have stored must not change this run's course
			stored, _ := u.delays.Load(delayedRunOf(trial, timetable))
			o, isKnown = stored.(outcome.Outcome)
		})
		return o, isKnown
	}
}

// IfLate returns the differences that the control run with a timetable has, and lacks if it is on
// time. If it has yet to be played, the result is empty, and Usuals.LearnDelay makes up for that.
func (r *Run) IfLate(timetable history.Timetable) outcome.Outcome {
	o, isKnown := r.Usual.Delayed(timetable)
	if !isKnown {
		r.untried = timetable
	}
	return o
}

// LearnDelay plays the control run that a run has lacked, and reports whether that run must be
// judged again. The run may be nil.
func (u *Usuals) LearnDelay(trial search.Trial, run *Run, simulate Simulate) bool {
	if run == nil || run.untried == nil {
		return false
	}
	play := func(timetable history.Timetable) outcome.Outcome {
		request := runner.Aside(faults.Plan{Scene: run.Subject.PlainScene}, trial.Seed)
		request.Timetable = timetable
		control, err := simulate(request)
		if err != nil || control.Run == nil { // then it explains nothing
			return nil
		}
		return control.Run.OfDelay
	}
	late := play(run.untried)
	if len(late) > 0 {
		onTime, isKnown := u.delayedFor(trial)(history.Timetable{})
		if !isKnown {
			onTime = play(history.Timetable{})
			u.delays.Store(delayedRunOf(trial, history.Timetable{}), onTime)
		}
		needsNoDelay := func(d outcome.Difference) bool { return slices.Contains(onTime.Clauses(), d.Line) }
		late = slices.DeleteFunc(slices.Clone(late), needsNoDelay)
	}
	u.delays.Store(delayedRunOf(trial, run.untried), late)
	return len(late) > 0
}
