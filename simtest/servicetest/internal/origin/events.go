package origin

// Names that say what has happened in the run, where the final state alone would mislead.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// nameByEvents changes no class, and joins no origins.
func (t *tracer) nameByEvents(it *item) {
	o := it.Origin
	switch {
	case o.Shape == outcome.Unrecorded && t.run.Program != "" && !t.ending.Cause().IsDeploy():
		o.Effect = outcome.CannotStart.Of(t.run.Program, " again").Line
	case t.isRefusalOfRetry(it) && it.isCompleted:
		o.Effect = outcome.ARetryOfCompleted + o.Effect
	case t.isRefusalOfRetry(it):
		o.Effect = outcome.ARetryOf + o.Effect
	}
	it.Origin = o
}

// isRefusalOfRetry tells the doing of an earlier try from that of a call which has just failed.
func (t *tracer) isRefusalOfRetry(it *item) bool {
	if it.Origin.Shape != outcome.Unrecorded {
		return false
	}
	s := t.run.step(it.owner)
	return s.IsRetryRefused && slices.ContainsFunc(t.ending.Outcome, func(d outcome.Difference) bool {
		return d.Kind == outcome.OtherAnswer && d.Subject == s.Name && t.clauseOf(d) == it.Origin.Effect
	})
}
