package explore

import (
	"iter"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Crashes yields each run of the base with that many crashes, in windows that wanted accepts. A nil
// wanted accepts all.
//
// Deprecated: use [Exhaustive], which also checks the runs.
func (b Base) Crashes(seed uint64, crashes int, wanted func(Window) bool) iter.Seq2[*scenarios.Run, error] {
	return func(yield func(*scenarios.Run, error) bool) {
		var visit func(plan faults.Plan, depth int) bool
		visit = func(plan faults.Plan, depth int) bool {
			run, err := b.Workload.Run(plan, seed, scenarios.Bug{})
			switch {
			case err != nil:
				return yield(nil, err)
			case depth > 0 && slices.Contains(run.Unstruck, plan.Faults[len(plan.Faults)-1]):
				return true
			case depth >= max(1, crashes):
				return yield(run, nil)
			}
			lastFault := search.LastFaultStep(run.Journal.Core())
			for _, window := range Windows(run.Journal) {
				if window.Step < lastFault || wanted != nil && !wanted(window) {
					continue
				}
				next := plan
				next.Faults = append(slices.Clone(plan.Faults), window.Crash())
				if !visit(next, depth+1) {
					return false
				}
			}
			return true
		}
		visit(b.Plan, 0)
	}
}
