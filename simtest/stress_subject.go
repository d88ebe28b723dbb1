package simtest

// An ordinary test as a subject.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// testLimit is never reached: the process watches its own time, and allows synctest years.
const testLimit = 100 * 365 * 24 * time.Hour

// testStart is an unremarkable instant. Tests of schedulers assume that no year, day or minute is
// just beginning.
var testStart = time.Date(2026, 2, 11, 10, 17, 23, 456e6, time.UTC)

// startJitter varies testStart, so that a generator which is seeded with the time follows the seed.
// It is too small to let even a millisecond turn.
func startJitter(seed uint64) time.Duration {
	const longest = 100 * time.Microsecond
	return time.Duration(uint64(digest.Sum(0).Numbers(int64(seed))) % uint64(longest))
}

// testSubject returns the subject that runs a test. It implements stress.Host.Subject.
func testSubject(test *stress.Test, request stress.Request, accepted []runner.Known) stress.Subject {
	options := Options{Seed: request.Seed, Budget: request.Patience, Limit: testLimit}
	for _, known := range accepted {
		options.Accept = append(options.Accept, Finding(known))
	}
	s := newSubject(options, func(w *World) { w.addTest(test) })
	s.test = test
	s.usually.Rerun = true // what a test prints belongs in its timeline
	s.start = testStart
	return s
}

// With implements stress.Subject.
func (s subject) With(variant stress.Test) finding.Subject {
	s.test = &variant
	s.build = func(w *World) { w.addTest(&variant) }
	return s
}

// Begin implements stress.Subject.
func (s subject) Begin(length time.Duration) *finding.Failure {
	s.budget.Length = length
	s.budget.Enter(budget.Searching)
	return s.fatalFailure()
}

// ReplayLimit implements stress.Subject.
func (s subject) ReplayLimit(runs int) time.Duration { return s.replayLimit(runs) }

// Seen implements stress.Subject.
func (s subject) Seen() stress.Seen {
	return stress.Seen{
		Limits:       s.seen.limits.List(),
		UnknownHosts: s.seen.unknownHosts.List(),
		AcceptedRuns: s.seen.accepted.counts(),
		Samples:      &s.seen.samples,
	}
}

// Tests implements runner.SeveralTests.
func (s subject) Tests() []string {
	if s.test == nil {
		return nil
	}
	return s.test.Together()
}

// WithTests implements runner.SeveralTests.
func (s subject) WithTests(names []string) finding.Subject { return s.With(s.test.WithTogether(names)) }

// EndingAtReading implements stress.Measuring.
func (s subject) EndingAtReading(halts bool) finding.Subject {
	return s.With(s.test.EndingAtReading(halts))
}

// simulateMeasuring is simulate, with an error for a reading that an ordinary test refuses.
func (e execution) simulateMeasuring() (result, error) {
	if e.test == nil {
		return e.simulate()
	}
	var seen result
	err := e.test.GuardReadings(e.Hooks.Control, func(control simos.Control) (_ *finding.Outcome, err error) {
		e.Hooks.Control = control
		seen, err = e.simulate()
		return seen.Outcome, err
	})
	if err != nil {
		return result{}, err
	}
	return seen, nil
}

// followsFromAssertion reports whether a violation is only the consequence of a failed assertion:
// the exit status, or a panic, a hang or the FailNow of synctest.Test after one that is reported.
func (w *World) followsFromAssertion(v finding.Violation) bool {
	endsBubble := v.Bare && strings.HasPrefix(v.Site, "synctest.go:")
	if v.Property == stress.Succeeds || endsBubble {
		return len(w.violations)+len(w.accepted.met) > 0
	}
	return !v.Assertion && slices.ContainsFunc(w.violations, w.mayFailForReal)
}

// mayFailForReal reports false for a check of fixed memory figures, which explains no later
// failure. After a pause, such a statement may have failed for a timeout in it.
func (w *World) mayFailForReal(v finding.Violation) bool {
	checksFigures := false
	if v.Measured != "" && w.paused == 0 {
		simos.Outside(func() { checksFigures = stress.ChecksFigures(v) })
	}
	return !checksFigures
}

// addTest builds the world of an ordinary test.
func (w *World) addTest(test *stress.Test) {
	plan := faults.Plan{Faults: w.faults}
	setting := test.Setting(plan, func(invariant, what string) { w.failInKernel(invariant, what) })
	if w.machine != nil {
		setting.Realistic = true
		setting.Work = w.machine.Work
		setting.Paused = w.paused
	}
	setting.Failed = func(status int) {
		w.fail(stress.Succeeds, withLastOutput(w, fmt.Sprintf("it exits with status %d", status)))
	}
	setting.Control = w.core.Hooks.Control
	w.target = test.Target()
	w.test = test
	w.core.ServePromptly()
	w.Go(stress.Process, func(context.Context, *Process) error {
		if stress.InjectsErrors(plan) { // the test goes on to its cleanups, where error paths often end
			hooks.Runtime.OnTest(func(call hooks.SimTestCall) bool {
				if call.Message != "" {
					simos.Current().Print(call.Site + call.Message)
				}
				return false
			})
		}
		if err := simos.Current().ExecTest(setting); err != nil {
			w.misuse = fmt.Errorf("%w: %w", ErrInvalid, err)
			return nil
		}
		test.Run(w.stores.seed, w.printed, func() { w.testEnded = true })
		return nil
	})
}
