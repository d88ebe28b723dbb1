package search

// Shrinking a plan of many faults. A run may take a second, so dropping them one at a time would
// take longer than the search did.

import (
	"runtime"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// FewFaults is the size up to which a plan is shrunk one fault at a time.
const FewFaults = 3

// reduce drops the faults that did not fire, then whole kinds, then whole outages.
func (s *Shrinker[Subject]) reduce() {
	if len(s.Trial.Plan.Faults) <= FewFaults || len(s.Fired) == 0 {
		return
	}
	fired := s.keeping(func(f faults.Fault) bool { return slices.Contains(s.Fired, f) })
	inDefaultOrder := faults.Plan{Faults: fired.Faults, Workload: fired.Workload}
	if random(fired) {
		s.tryEach(inDefaultOrder, fired)
	} else {
		s.tryEach(fired)
	}
	s.dropGroups(func(f faults.Fault) string { return string(f.Kind) })
	s.dropGroups(func(f faults.Fault) string {
		if faultspec.BackendOf(f.Point) == faultspec.Time {
			return f.Point
		}
		return f.String()
	})
}

func (s *Shrinker[Subject]) keeping(keep func(faults.Fault) bool) faults.Plan {
	plan := s.Trial.Plan
	plan.Faults = slices.DeleteFunc(slices.Clone(plan.Faults), func(f faults.Fault) bool { return !keep(f) })
	return plan
}

// dropGroups is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
// Failure-Inducing Input", 2002) on groups of faults: it drops half of them, or else a quarter, and
// so on.
func (s *Shrinker[Subject]) dropGroups(groupOf func(faults.Fault) string) {
	for parts := 2; len(s.Trial.Plan.Faults) > FewFaults; {
		var groups []string
		for _, fault := range s.Trial.Plan.Faults {
			if !slices.Contains(groups, groupOf(fault)) {
				groups = append(groups, groupOf(fault))
			}
		}
		var plans []faults.Plan
		for dropped := range slices.Chunk(groups, (len(groups)+parts-1)/parts) {
			plans = append(plans, s.keeping(func(f faults.Fault) bool { return !slices.Contains(dropped, groupOf(f)) }))
		}
		switch {
		case len(groups) > 1 && s.tryEach(plans...):
			parts = max(2, parts-1)
		case parts >= len(groups):
			return
		default:
			parts *= 2
		}
	}
}

// tryEach adopts the first of the plans that fails. It runs them on all cores, which does not
// change the result.
func (s *Shrinker[Subject]) tryEach(plans ...faults.Plan) bool {
	plans = slices.DeleteFunc(plans, func(p faults.Plan) bool { return s.passed[Trial{p, s.Trial.Seed}.key()] })
	for batch := range slices.Chunk(plans, runtime.GOMAXPROCS(0)) {
		if s.spent() {
			break
		}
		verdicts := make([]Verdict, len(batch))
		_ = Each(len(batch), func(i int) error { // it returns no error
			verdicts[i] = s.Run(s.Subject, Trial{batch[i], s.Trial.Seed})
			return nil
		})
		for i, verdict := range verdicts {
			if s.adopt(s.Subject, Trial{batch[i], s.Trial.Seed}, verdict) {
				return true
			}
		}
	}
	return false
}
