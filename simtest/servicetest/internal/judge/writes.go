package judge

// What the calls of an overlap show about its writes.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// isOverwritten is isLostUpdate if the calls confirm it.
func (o overlap) isOverwritten(d outcome.Difference) bool {
	return o.haveBothWritten(d) && o.isLostUpdate(d)
}

// haveBothWritten counts a write that has matched nothing, unless its client is told of that.
func (o overlap) haveBothWritten(d outcome.Difference) bool {
	if d.IsCall || o.some(request.hasRetried) || !o.haveBothTried(d.Source) {
		return false
	}
	isTold := o.some(request.hasLost) || o.some(request.hasNewAnswer)
	return !isTold || o.haveBothCalled(func(c observed.Call) bool { return c.IsDurable && hasWritten(c, d.Source) })
}

// hasWritten also looks at the keys of a script, which has no target.
func hasWritten(c observed.Call, source string) bool {
	isSource := func(use operation.Use) bool { return use.Writes && state.IsObject(source, use.Object) }
	return state.IsTarget(source, c.Target) || slices.ContainsFunc(c.Uses, isSource)
}

func (o overlap) haveBothTried(source string) bool {
	return o.haveBothCalled(func(c observed.Call) bool {
		return (c.Writes || c.MayWrite) && c.Backend != faultspec.Network && (c.Target == "" || state.IsTarget(source, c.Target))
	})
}

// haveBothCalled reports whether the two requests have made more calls of a kind than the first
// request of an order makes alone.
func (o overlap) haveBothCalled(isOfKind func(observed.Call) bool) bool {
	count := func(calls []observed.Call, from, to history.Moment) (n int) {
		for _, c := range calls {
			if from.Event < c.Event && c.Event < to.Event && isOfKind(c) {
				n++
			}
		}
		return n
	}
	alone := 0
	for _, r := range o.orders {
		first := r.Plain.Race.Held
		alone = max(alone, count(r.Plain.Calls, first.Released(), first.Answered()))
	}
	return 0 < alone && alone < count(o.race.Calls, o.race.Held.Released(), o.race.Ended())
}
