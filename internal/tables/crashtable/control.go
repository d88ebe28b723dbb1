package crashtable

// A control run has the faults of another run, but lacks what that run's scene is about: the change
// of version in a deploy, or the overlap in a race. What both runs show is not due to that.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// controlScene returns "" if a trial has no control run.
func (u *Usuals) controlScene(trial search.Trial) string {
	scene := u.SceneOf(trial.Plan.Scene)
	if scene.Apart != "" && len(trial.Plan.Faults) > 0 {
		return scene.Apart
	}
	return scene.Control
}

func keyOfRun(trial search.Trial) workloadRun {
	return workloadRun{TrialOf(trial.Plan).Key(), trial.Seed}
}

// control returns what the control run of a trial has shown.
func (u *Usuals) control(trial search.Trial, simulate Simulate) history.Control {
	known, ok := u.controls.Load(keyOfRun(trial))
	if !ok {
		known = u.playControl(trial, simulate)
		u.controls.Store(keyOfRun(trial), known)
	}
	return known.(history.Control)
}

func (u *Usuals) playControl(trial search.Trial, simulate Simulate) (c history.Control) {
	plan := trial.Plan
	plan.Scene = u.controlScene(trial)
	result, err := simulate(runner.Aside(plan, trial.Seed))
	if err != nil || result.Run == nil { // the plan's own run reports an error
		return c
	}
	if !u.SceneOf(plan.Scene).IsControl {
		c.OfHold = result.Run.clausesOfFaults()
		return c
	}
	c.Restart = result.Run.Restart
	for _, violation := range result.Violations {
		c.Restart.Violated = append(c.Restart.Violated, violation.Property)
	}
	return c
}

// clausesOfFaults returns the differences of a run that its workload lacks without faults.
func (r *Run) clausesOfFaults() (clauses []string) {
	for _, ending := range r.Learned(nil).Endings {
		clauses = append(clauses, ending.Outcome.Clauses()...)
	}
	return slices.DeleteFunc(clauses, r.isUsual)
}

func (r *Run) isUsual(clause string) bool {
	return slices.ContainsFunc(r.Usual.Endings, func(e outcome.Ending) bool { return slices.Contains(e.Outcome.Clauses(), clause) })
}

// IsOfHold reports whether a difference of a race is due to the held call alone, as when a lease
// has expired meanwhile.
func (r *Run) IsOfHold(d outcome.Difference) bool {
	return slices.Contains(r.Usual.OfHold, d.Line) && !r.isUsual(d.Line)
}

// NeedsNoRival reports whether the held call accounts for all that is unusual in an outcome.
func (r *Run) NeedsNoRival(o outcome.Outcome) bool {
	needsRival := func(d outcome.Difference) bool { return !r.IsOfHold(d) && !r.isUsual(d.Line) }
	return slices.ContainsFunc(o, r.IsOfHold) && !slices.ContainsFunc(o, needsRival)
}

// simulate spares a run its control if it does no harm that a control could explain, as most do.
func (t *Filler) simulate(request runner.Request) (Result, error) {
	scene := t.Usuals.controlScene(request.Trial)
	if scene == "" {
		return t.Simulate(request)
	}
	t.Usuals.controls.Store(keyOfRun(request.Trial), history.Control{})
	result, err := t.Simulate(request)
	if err != nil {
		return result, err
	}
	harms := len(result.Run.clausesOfFaults())
	if t.Usuals.SceneOf(scene).IsControl {
		harms = len(result.Violations) + len(result.Run.Harms)
	}
	if harms == 0 {
		return result, nil
	}
	t.Usuals.controls.Delete(keyOfRun(request.Trial))
	if t.Usuals.control(request.Trial, t.Simulate).IsEmpty() {
		return result, nil
	}
	return t.Simulate(runner.Request{Trial: request.Trial, Uncounted: true})
}
