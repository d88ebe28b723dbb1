package crashtable

// A fault has side effects that can do harm by themselves: the rest of the flow comes late, the run
// lasts longer, or a program starts again. So a run that fails is compared with control runs, each
// of which has only one of those.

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

// experimentRun names a control run. Many faults lead to the same experiment, and so share one.
type experimentRun struct {
	experiment string
	seed       uint64
}

func experimentRunOf(trial search.Trial, e history.Experiment) experimentRun {
	if e.IsReplay {
		return experimentRun{fmt.Sprint(e, trial.Plan.String()), trial.Seed}
	}
	return experimentRun{fmt.Sprint(e), trial.Seed}
}

// experimentsOf returns history.Usual.OfExperiment.
func (u *Usuals) experimentsOf(trial search.Trial) func(history.Experiment) (outcome.Outcome, bool) {
	return func(e history.Experiment) (o outcome.Outcome, isKnown bool) {
		hooks.Runtime.Outside(func() { // what other runs have stored must not change this run's course
			stored, _ := u.experiments.Load(experimentRunOf(trial, e))
			o, isKnown = stored.(outcome.Outcome)
		})
		return o, isKnown
	}
}

// Try returns the differences that an experiment has, and that a plain run lacks. If it has yet to
// be played, the result is empty, and Usuals.PlayExperiments makes up for that.
func (r *Run) Try(e history.Experiment) outcome.Outcome {
	o, isKnown := r.Usual.OfExperiment(e)
	if !isKnown {
		r.untried = append(r.untried, e)
	}
	return o
}

// PlayExperiments plays those that a run has lacked, and reports whether that run must be judged
// again. The run may be nil.
func (u *Usuals) PlayExperiments(trial search.Trial, run *Run, simulate Simulate) (hasNews bool) {
	if run == nil {
		return false
	}
	for _, e := range run.untried {
		if len(u.experiment(e, trial, run.Subject.PlainScene, simulate)) > 0 {
			hasNews = true
		}
	}
	return hasNews
}

// experiment returns nil for a run that breaks off, since that explains nothing.
func (u *Usuals) experiment(e history.Experiment, trial search.Trial, scene string, simulate Simulate) outcome.Outcome {
	o, isKnown := u.experimentsOf(trial)(e)
	if isKnown {
		return o
	}
	request := runner.Aside(faults.Plan{Scene: scene, Faults: e.Faults}, trial.Seed)
	if e.IsReplay {
		request.Plan = trial.Plan
	}
	request.Timetable = e.Timetable
	if control, err := simulate(request); err == nil && control.Run != nil {
		o = control.Run.OfExperiment
	}
	if len(o) > 0 && len(e.Timetable) > 0 && !e.IsReplay {
		plain := u.experiment(history.Experiment{Timetable: history.Timetable{}}, trial, scene, simulate).Clauses()
		o = slices.DeleteFunc(slices.Clone(o), func(d outcome.Difference) bool { return slices.Contains(plain, d.Line) })
	}
	u.experiments.Store(experimentRunOf(trial, e), o)
	return o
}
