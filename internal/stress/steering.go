package stress

// Runs of an ordinary test that reads memory statistics.

import (
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// EndingAtReading returns the variant of the test for Measuring.EndingAtReading.
func (t Test) EndingAtReading(halts bool) Test {
	t.refusesReading = true
	t.haltsAtReading = halts
	return t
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
	uses := UsesOf(reading)
	if !uses.Everything && !uses.EndsTest {
		return false
	}
	g.isSteered.Store(true)
	if uses.Everything && !isFirst {
		runtime.Goexit()
	}
	return isFirst
}

// GuardReadings calls simulate with control as the test needs it. It returns an error for a reading
// that the test refuses.
func (t *Test) GuardReadings(control simos.Control, simulate func(simos.Control) (*finding.Outcome, error)) error {
	control.EndsAtReading = control.EndsAtReading || t.haltsAtReading
	var guard steeringGuard
	if t.sharesVariables && !control.EndsAtReading {
		control.EndsAt = guard.endsAt
	}
	outcome, err := simulate(control)
	switch {
	case guard.isSteered.Load():
		return errSteered
	case err != nil:
		return err
	case t.refusesReading && outcome.Measures:
		return Discarded{Outcome: outcome}
	}
	return nil
}
