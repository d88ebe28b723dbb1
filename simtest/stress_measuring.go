package simtest

// Runs of an ordinary test that reads memory statistics.

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// EndingAtReading implements stress.Measuring.
func (s subject) EndingAtReading(halts bool) finding.Subject {
	s.refusesReading = true
	s.haltsAtReading = halts
	return s
}

// Unmisled implements stress.Measuring.
func (s subject) Unmisled() finding.Subject {
	s.isUnmisled = !worker.IsSupervised()
	return s
}

// simulateMeasuring is simulate, with an error for a reading that the subject refuses.
func (s subject) simulateMeasuring(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	hooks.Control.EndsAtReading = hooks.Control.EndsAtReading || s.haltsAtReading
	if s.isUnmisled {
		hooks.Control.EndsAt = stress.Steers
	}
	outcome, err := s.simulate(plan, seed, hooks)
	switch {
	case s.isUnmisled && simos.EndedAtReading(err):
		return nil, stress.ErrMisled
	case err != nil:
		return nil, err
	case s.refusesReading && outcome.Measures:
		return nil, stress.Discarded{Outcome: outcome}
	}
	return outcome, nil
}
