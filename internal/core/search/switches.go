package search

// Shrinking the switches of goroutines. A switch is addressed by its goroutine and line, so the
// others keep their meaning when one is dropped.

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

const (
	// FewSwitches is the most that still explain a failure better than its seed does.
	FewSwitches = 5
	// maxVariants bounds the search for listed switches that can replace a seed's random ones.
	maxVariants = 200
)

func (s *Shrinker[Subject]) switches() []faults.Switch { return s.Listed.Goroutines.Switches }

func (s *Shrinker[Subject]) withSwitches(switches []faults.Switch) faults.Plan {
	plan := s.Trial.Plan
	plan.Goroutines = &faults.Interleaving{Switches: switches}
	return plan
}

// reduceSwitches drops the switches of whole goroutines, then those of whole lines, and then single
// ones, until none can go. It simplifies those that remain.
func (s *Shrinker[Subject]) reduceSwitches() {
	if s.Trial.Plan.Goroutines == nil || s.tryEach(s.withSwitches(nil)) {
		return
	}
	for before := -1; before != len(s.switches()) && !s.spent(); {
		before = len(s.switches())
		for _, groupOf := range []func(faults.Switch) string{
			func(w faults.Switch) string { return fmt.Sprint(w.Goroutine, w.Span > 0) },
			func(w faults.Switch) string { return fmt.Sprint(w.At(), w.Span > 0) },
			faults.Switch.String,
		} {
			s.dropGroups(s.switches, 1, groupOf, s.withSwitches)
		}
		if all := s.switches(); len(all) > 1 && len(all) == before {
			s.tryAlone(all)
		}
	}
	for i := 0; i < len(s.switches()); i++ {
		s.simplifySwitch(i, func(w *faults.Switch) { w.Span, w.UntilTimer = 0, false })
		s.simplifySwitch(i, func(w *faults.Switch) { w.Rank = 0 })
	}
}

// tryAlone is for switches that only pass the turn to and fro, where one would do. None of them
// can be dropped singly. An early switch may also just decide which of two like goroutines gets to
// a later one, so that is tried on the other goroutine.
func (s *Shrinker[Subject]) tryAlone(all []faults.Switch) {
	var plans []faults.Plan
	for i := range all {
		plans = append(plans, s.withSwitches(all[i:i+1]))
	}
	for i := 0; i < len(all) && len(all) <= 2*FewSwitches; i++ {
		for k := range i {
			plans = append(plans, s.withSwitches(slices.Concat(all[:k], all[k+1:i], all[i+1:])))
			if moved := all[i]; moved.Goroutine != all[k].Goroutine {
				moved.Goroutine = all[k].Goroutine
				plans = append(plans, s.withSwitches(slices.Concat(all[:k], all[k+1:i], []faults.Switch{moved}, all[i+1:])))
			}
		}
	}
	s.tryEach(plans...)
}

func (s *Shrinker[Subject]) simplifySwitch(i int, change func(*faults.Switch)) {
	if all := slices.Clone(s.switches()); i < len(all) {
		if change(&all[i]); all[i] != s.switches()[i] {
			s.tryEach(s.withSwitches(all))
		}
	}
}

// nameSwitches replaces the random switches of a seed with a few listed ones. It leaves a failure
// alone if that needs no switch, or too many.
func (s *Shrinker[Subject]) nameSwitches() {
	original, named := s.Trial, *s
	named.Trial.Plan.Faults = slices.DeleteFunc(slices.Clone(original.Plan.Faults), func(f faults.Fault) bool {
		return f.Kind == faults.Prioritize || f.Kind == faults.PreemptAtomics
	})
	needsRandom := len(named.Trial.Plan.Faults) < len(original.Plan.Faults)
	var best Verdict // adopted only at the end
	named.hold = &best
	found := false
	for variant, cores := 0, runtime.GOMAXPROCS(0); variant < maxVariants && !found && !s.spent(); variant += cores {
		plans := slices.Repeat([]faults.Plan{named.Trial.Plan}, cores)
		for i := range plans {
			plans[i].Goroutines = &faults.Interleaving{Variant: variant + i}
		}
		found = named.tryEach(plans...)
	}
	if !found {
		return
	}
	named.reduceSwitches()
	if count := len(named.switches()); count <= FewSwitches && (count > 0 || needsRandom) {
		named.began = named.began.Add(s.Rules.Budget) // the last run must not be skipped
		if named.try(s.Subject, named.withSwitches(named.switches()), original.Seed) {
			s.adopt(s.Subject, named.Trial, best)
		}
	}
}
