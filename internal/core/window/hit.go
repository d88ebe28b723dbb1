package window

// Where a fault has hit. An operation on a file does not say what it stores or when that is
// committed, so no two calls mark its window.

import (
	"fmt"
	"math"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// HitsFile reports whether the last fault is at an operation on a file.
func (t *Trace) HitsFile() bool {
	_, hit := t.lastHit()
	return hit != nil && hit.Backend == faultspec.Files
}

func (t *Trace) lastHit() (faults.Fault, *step) {
	fault, at, ok := lastFault(t.Outcome.Journal, math.MaxInt)
	if !ok || fault.Point == "" {
		return fault, nil
	}
	if fault.Kind == faults.SQLiteBusy || fault.Kind == faults.Pause { // a lock is no event, unless it fails
		return fault, &step{Visit: injection.VisitOf(fault), Op: operation.At(fault.Point), lines: finding.UserLines(t.callers[at].Stack)}
	}
	return fault, first(t.steps, func(s *step) bool { return s.Visit == injection.VisitOf(fault) })
}

// Hit returns the call that the last fault has hit, with its callers.
func (t *Trace) Hit() (w Window) {
	const callers = 5 // a statement often lies below a helper for transactions and one for retries
	fault, hit := t.lastHit()
	if hit == nil {
		return w
	}
	switch traits := injection.TraitsOf(fault.Kind); {
	case traits.Has(injection.Kills):
		w.Title = fmt.Sprintf("if %s stops at", hit.Process)
	case traits.Has(injection.Holds):
		w.Title = fmt.Sprintf("if %s is held up at", hit.Process)
	default:
		w.Title = fmt.Sprintf("if the fault %s hits %s at", fault.Kind, hit.Process)
	}
	text := timeline.Printable(hit.text)
	if hit.Backend == faultspec.Files { // its text has a line of the driver
		text = hit.Point
	}
	if fault.Kind == faults.Pause {
		text = "an operation on shared memory"
	}
	for _, line := range hit.lines[:min(len(hit.lines), callers)] {
		w.Calls = append(w.Calls, Call{At: line, Place: t.name(line), Text: text})
		text = "its caller"
	}
	return w.decidedBy(0)
}
