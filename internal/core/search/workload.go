package search

// Shrinking a generated workload: fewer operations, with smaller arguments.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

// simplifyWorkload lists the workload in the plan, and makes one round of attempts on it.
func (s *Shrinker[Subject]) simplifyWorkload() (simpler bool) {
	if s.Listed.Workload == nil {
		return false
	}
	before := s.Trial.Plan.String()
	if !s.tryWorkload(*s.Listed.Workload, false) {
		return false
	}
	s.dropOps()
	for i := range s.workload().Settings {
		s.lower(func(w *faults.Workload) *int64 { return &w.Settings[i].Number })
	}
	for i, op := range s.workload().Ops {
		for _, simplify := range []func(*faults.Op){
			func(op *faults.Op) { op.Idle = 0 },
			func(op *faults.Op) { op.Context = "" },
			func(op *faults.Op) { op.Goroutine = min(op.Goroutine, 1) },
		} {
			w := s.workload()
			if simplify(&w.Ops[i]); w.Ops[i].String() != s.Trial.Plan.Workload.Ops[i].String() {
				s.tryWorkload(w, false)
			}
		}
		for v := range op.Values {
			s.lower(func(w *faults.Workload) *int64 { return &w.Ops[i].Values[v].Number })
		}
	}
	return s.Trial.Plan.String() != before
}

// workload returns a copy of the smallest one.
func (s *Shrinker[Subject]) workload() faults.Workload {
	w := *s.Trial.Plan.Workload
	w.Settings, w.Ops = slices.Clone(w.Settings), slices.Clone(w.Ops)
	for i := range w.Ops {
		w.Ops[i].Values = slices.Clone(w.Ops[i].Values)
	}
	return w
}

// dropOps drops operations in ever smaller chunks, from the end.
func (s *Shrinker[Subject]) dropOps() {
	for size := (len(s.Trial.Plan.Workload.Ops) + 1) / 2; size > 0; size /= 2 {
		for end := len(s.Trial.Plan.Workload.Ops); end > 0 && !s.spent(); end -= size {
			w := s.workload()
			w.Ops = slices.Delete(w.Ops, max(0, end-size), end)
			s.tryWorkload(w, size == 1)
		}
	}
}

// lower tries zero, and then bisects until a number is within an eighth of the smallest that fails.
func (s *Shrinker[Subject]) lower(number func(*faults.Workload) *int64) {
	for low, middle := int64(0), int64(0); !s.spent(); {
		w := s.workload()
		high := *number(&w)
		if high-low <= high/8 || high <= 0 {
			return
		}
		if low > 0 {
			middle = low + (high-low)/2
		}
		if *number(&w) = middle; !s.tryWorkload(w, false) {
			low = middle + 1
		}
	}
}

// tryWorkload adopts a workload if it fails. An operation that is gone has taken its calls and its
// share of the schedule along, so with adjust, the faults also move to earlier calls, and the seed
// changes.
func (s *Shrinker[Subject]) tryWorkload(w faults.Workload, adjust bool) bool {
	plan, seed := s.Trial.Plan, s.Trial.Seed
	plan.Workload = &w
	if fails := s.try(s.Subject, plan, seed); fails || !adjust {
		return fails
	}
	for shift := 1; shift <= maxShift && len(plan.Faults) <= FewFaults; shift++ {
		for from := range plan.Faults {
			earlier := plan
			earlier.Faults = slices.Clone(plan.Faults)
			for i := from; i < len(plan.Faults); i++ {
				earlier.Faults[i].Occurrence = max(1, plan.Faults[i].Occurrence-shift)
			}
			if s.try(s.Subject, earlier, seed) {
				return true
			}
		}
	}
	for other := range uint64(reseeds) {
		if slices.ContainsFunc(w.Ops, func(op faults.Op) bool { return op.Goroutine > 1 }) && s.try(s.Subject, plan, other+1) {
			return true
		}
	}
	return false
}
