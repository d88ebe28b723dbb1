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
	fired := s.withFaults(slices.DeleteFunc(slices.Clone(s.Trial.Plan.Faults), func(f faults.Fault) bool { return !slices.Contains(s.Fired, f) }))
	inDefaultOrder := WithoutFaults(fired)
	inDefaultOrder.Faults = fired.Faults
	if random(fired) {
		s.tryEach(inDefaultOrder, fired)
	} else {
		s.tryEach(fired)
	}
	current := func() []faults.Fault { return s.Trial.Plan.Faults }
	s.dropGroups(current, FewFaults, func(f faults.Fault) string { return string(f.Kind) }, s.withFaults)
	s.dropGroups(current, FewFaults, func(f faults.Fault) string {
		if faultspec.BackendOf(f.Point) == faultspec.Time {
			return f.Point
		}
		return f.String()
	}, s.withFaults)
}

func (s *Shrinker[Subject]) withFaults(all []faults.Fault) faults.Plan {
	plan := s.Trial.Plan
	plan.Faults = all
	return plan
}

// dropGroups is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating
// Failure-Inducing Input", 2002) on groups of faults or switches: it drops half of them, or else a
// quarter, and so on, until only few are left.
func (s *Shrinker[Subject]) dropGroups[T any](current func() []T, few int, groupOf func(T) string, with func([]T) faults.Plan) {
	for parts := 2; len(current()) > few && !s.spent(); {
		all, numbers := current(), map[string]int{}
		groups := make([]int, len(all))
		for i, item := range all {
			name := groupOf(item)
			if _, known := numbers[name]; !known {
				numbers[name] = len(numbers)
			}
			groups[i] = numbers[name]
		}
		var plans []faults.Plan
		for first, size := 0, (len(numbers)+parts-1)/parts; first < len(numbers); first += size {
			var rest []T
			for i, item := range all {
				if groups[i] < first || groups[i] >= first+size {
					rest = append(rest, item)
				}
			}
			plans = append(plans, with(rest))
		}
		switch {
		case len(numbers) > 1 && s.tryEach(plans...):
			parts = max(2, parts-1)
		case parts >= len(numbers):
			return
		default:
			parts *= 2
		}
	}
}

// tryEach adopts the first of the plans that fails. It runs them on all cores, which does not
// change the result.
func (s *Shrinker[Subject]) tryEach(plans ...faults.Plan) bool {
	taken := map[string]bool{}
	for len(plans) > 0 && !s.spent() {
		// The key of a plan with thousands of switches is costly, so it is made only when needed.
		var batch []faults.Plan
		for ; len(plans) > 0 && len(batch) < runtime.GOMAXPROCS(0); plans = plans[1:] {
			if key := (Trial{plans[0], s.Trial.Seed}).key(); !s.passed[key] && !taken[key] {
				taken[key] = true
				batch = append(batch, plans[0])
			}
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

// WithoutFaults returns a plan with the same workload, scene, goroutine switches, machine and
// rules, but without faults and with the default order of tasks.
func WithoutFaults(plan faults.Plan) faults.Plan {
	return faults.Plan{
		Workload: plan.Workload, Goroutines: plan.Goroutines, Machine: plan.Machine, Scene: plan.Scene,
	}
}
