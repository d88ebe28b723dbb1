package simtest

// A world as a subject of package runner.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// filter returns what tells accepted and known failures from news.
func (s subject) filter() runner.Filter {
	filter := runner.Filter{Roles: s.roles()}
	for _, f := range s.options.Accept {
		filter.Accept = append(filter.Accept, f.known())
	}
	filter.Rerun = func(of finding.Failure, plan faults.Plan) ([]finding.Failure, error) {
		request := s.request(plan, of.Outcome.Seed)
		request.Uncounted = true
		outcome, err := s.run(request)
		if err != nil {
			return nil, err
		}
		outcome.Journal = nil // shrinking recreates it
		return s.failures(of.Name, outcome.Outcome), nil
	}
	return filter
}

// unaccepted returns the failures of one run that Options.Accept does not cover, and counts the
// rest.
func (s subject) unaccepted(failures []finding.Failure) ([]finding.Failure, error) {
	if len(failures) == 0 {
		return nil, nil
	}
	rest, covered, err := s.filter().Unaccepted(failures)
	for entry, all := range covered {
		s.seen.accepted.add(entry, all...)
	}
	return rest, err
}

// distinctFindings returns the first failure of each finding.
func distinctFindings(failures []finding.Failure) (first []finding.Failure) {
	for _, failure := range failures {
		if !slices.ContainsFunc(first, func(f finding.Failure) bool { return f.Violation.SameFinding(failure.Violation) }) {
			first = append(first, failure)
		}
	}
	return first
}

// goesOn reports whether a run continues after a violation that is not accepted.
func (e execution) goesOn(v finding.Violation) bool {
	switch {
	case e.StopAt != nil && e.StopAt.SameFinding(v):
		return false
	case e.test != nil:
		return stress.GoesOn(v, e.Plan)
	}
	return e.options.KeepGoing
}

// Rerunning implements runner.Replayable. A loop that spins is found by real time, so it has no
// exact replay.
func (s subject) Rerunning(stopAt *finding.Violation) finding.Subject {
	if stopAt != nil && stopAt.Property == noSpinning {
		return nil
	}
	if s.test != nil { // the failures of a test are of whole runs
		stopAt = nil
	}
	return s.replaying(stopAt)
}

// replayLimit is the real time that a fresh process gets for some runs.
func (s subject) replayLimit(runs int) time.Duration {
	return max(s.options.shrinkBudget(), time.Duration(2*runs)*s.seen.pace.longestRun())
}

// fatalFailure returns the failure of a search that has ended an earlier worker, or nil.
func (s subject) fatalFailure() *finding.Failure {
	run := func(plan faults.Plan, seed uint64) {
		_, _ = s.executionOf(s.replaying(nil).request(plan, seed)).simulate() // only its death would say something
	}
	return runner.Suspect{Search: s.search, Run: run, Given: s.options.Plan != "", Start: startTime}.FatalFailure()
}
