package simtest

import (
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// subject runs the worlds that a function builds. Each run is described by a runner.Request.
type subject struct {
	options Options
	build   func(w *World)
	seen    *observations
	reports *reportTracker
	budget  *budget.Budget
	start   time.Time    // if set, in place of that of the options
	search  string       // its name for the supervisor
	test    *stress.Test // if it is one
	// usually is the request of its method Run, but for the trial and the hooks.
	usually runner.Request
}

func newSubject(options Options, build func(*World)) subject {
	s := unsupervisedSubject(options, build)
	s.search = worker.NextSearch()
	return s
}

// unsupervisedSubject returns a subject whose runs belong to no search of the supervisor.
func unsupervisedSubject(options Options, build func(*World)) subject {
	return subject{
		options: options, build: build, seen: &observations{}, reports: newReportTracker(),
		budget: &budget.Budget{Length: options.Budget, IsDefault: options.defaultBudget, TestEnds: options.testEnds},
	}
}

// request returns the usual request for a trial.
func (s subject) request(plan faults.Plan, seed uint64) runner.Request {
	request := s.usually
	request.Trial = search.Trial{Plan: plan, Seed: seed}
	return request
}

// replaying returns the subject of a failure, whose runs end at stopAt unless that is nil.
func (s subject) replaying(stopAt *finding.Violation) subject {
	s.usually.Rerun = true
	s.usually.StopAt = stopAt
	return s
}

// Run implements finding.Subject.
func (s subject) Run(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	request := s.request(plan, seed)
	request.Hooks = hooks
	result, err := s.run(request)
	return result.Outcome, err
}

// run is the one way to a run. It implements crashtable.Simulate.
func (s subject) run(request runner.Request) (result, error) {
	latest, err := s.runAfterLearning(request)
	for err == nil && s.seen.usual.PlayExperiments(request.Trial, latest.Run, s.run) {
		// A further pass differs only in its verdict, and hooks count what they see.
		request.Hooks = world.Hooks{}
		request.Rerun = true
		request.Uncounted = true
		latest, err = s.executionOf(request).run()
	}
	return latest, err
}

func (s subject) runAfterLearning(request runner.Request) (result, error) {
	first, err := s.executionOf(request).run()
	need, ok := errors.AsType[*crashtable.NeedsUsual](err)
	if !ok {
		return first, err
	}
	if err := s.learn(need); err != nil {
		return result{}, err
	}
	return s.executionOf(request).run()
}

func isFaultFree(plan faults.Plan) bool { return runner.IsFaultFree(plan) }
