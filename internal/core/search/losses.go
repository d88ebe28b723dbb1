package search

// Processes that are lost for good. No system survives the loss of all, so the test says how many.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

func isLoss(f faults.Fault) bool { return f.Kind == faults.SilentCrash && f.Span == 0 }

// survivable lets a lost process restart if the plan would otherwise lose more than the test
// allows.
func (x *Staged) survivable(t Trial) Trial {
	var lost []string
	for i, fault := range t.Plan.Faults {
		if !isLoss(fault) || slices.Contains(lost, fault.Process) {
			continue
		}
		if x.MayLose(append(lost, fault.Process)...) {
			lost = append(lost, fault.Process)
		} else {
			t.Plan.Faults = slices.Clone(t.Plan.Faults)
			t.Plan.Faults[i].Span = injection.RestartDelay
		}
	}
	return t
}

// losses is a stage that loses as many processes at once as the test allows, if that is several.
func (x *Staged) losses(limit int) {
	singles := slices.DeleteFunc(slices.Clone(x.Singles), func(f faults.Fault) bool { return !isLoss(f) })
	if !slices.ContainsFunc(x.Expendable, func(g injection.Expendable) bool { return g.Count > 1 }) || len(singles) == 0 {
		return
	}
	x.try("losses of several processes", limit, func(i int) Trial {
		source, order := Seeded(x.Seed, i), slices.Clone(singles)
		shuffle(source, order)
		var plan []faults.Fault
		var lost []string
		for _, fault := range order {
			if !slices.Contains(lost, fault.Process) && x.MayLose(append(lost, fault.Process)...) {
				plan, lost = append(plan, fault), append(lost, fault.Process)
			}
		}
		return x.trialWith(plan...)
	})
}
