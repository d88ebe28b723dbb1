package simtest

// Runs of an ordinary test that reads memory statistics.

import (
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// EndingAtReading implements stress.Measuring.
func (s subject) EndingAtReading(halts bool) finding.Subject {
	s.refusesReading = true
	s.haltsAtReading = halts
	return s
}

var errSteered = errors.New("its course may depend on memory statistics, which are fixed here, " +
	"and its runs share their process and variables")

// steeringGuard stops a run before fixed figures can change its course. They could end the process,
// or skip a cleanup on which later runs and tests rely.
type steeringGuard struct{ hasRead, isSteered atomic.Bool }

// endsAt implements simos.Control.EndsAt. Once a run was let past a reading, it cleans up as far as
// that is safe.
func (g *steeringGuard) endsAt(reading simos.Reading) bool {
	isFirst := !g.hasRead.Swap(true)
	uses := stress.UsesOf(reading)
	if !uses.Everything && !uses.EndsTest {
		return false
	}
	g.isSteered.Store(true)
	if uses.Everything && !isFirst {
		runtime.Goexit()
	}
	return isFirst
}

// simulateMeasuring is simulate, with an error for a reading that the subject refuses.
func (e execution) simulateMeasuring() (result, error) {
	e.Hooks.Control.EndsAtReading = e.Hooks.Control.EndsAtReading || e.haltsAtReading
	var guard steeringGuard
	if e.test != nil && e.test.sharesVariables && !e.Hooks.Control.EndsAtReading {
		e.Hooks.Control.EndsAt = guard.endsAt
	}
	outcome, err := e.simulate()
	switch {
	case guard.isSteered.Load():
		return result{}, errSteered
	case err != nil:
		return result{}, err
	case e.refusesReading && outcome.Measures:
		return result{}, stress.Discarded{Outcome: outcome.Outcome}
	}
	return outcome, nil
}
