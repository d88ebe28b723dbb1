package origin

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

const theFlow = "the flow"

// withoutDelay applies rule 0 to what the control run has shown, and returns the other items.
func (t *tracer) withoutDelay(items []*item) []*item {
	if t.run.IsAheadOfDelay {
		return items
	}
	isOfDelay := func(it *item) bool { return slices.Contains(t.run.OfDelay, it.difference.Line) }
	for _, it := range filter(items, isOfDelay) {
		it.Origin = outcome.Origin{Shape: outcome.Delayed, Step: outcome.ADelay, Effect: theFlow}
		if it.record != nil {
			it.Origin.Effect = it.source()
			it.Weight = outcome.Detail // so that the flow's failure leads
		}
		it.Coarse = it.Origin
		it.Severity = outcome.DependsOnTime
	}
	return filter(items, func(it *item) bool { return !isOfDelay(it) })
}
