package runner

// All failures of a search share one budget for shrinking.

import (
	"runtime"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

func (r *Runner) shrink(failures []finding.Failure) []*finding.Failure {
	if r.Given || (r.ShrinkBudget == nil && r.Shrink == nil) || len(failures) == 0 {
		return ShrinkAll(failures, 0, func(f *finding.Failure, _ time.Duration) *finding.Failure { return f })
	}
	if r.Shrinking != nil {
		r.Shrinking(failures)
	}
	var budget time.Duration
	if r.ShrinkBudget != nil {
		budget = r.ShrinkBudget()
	}
	return ShrinkAll(failures, budget, r.Shrink)
}

// ShrinkAll shrinks failures on all cores. What an earlier one leaves of the budget goes to the
// later ones. shrink may be nil.
func ShrinkAll(failures []finding.Failure, budget time.Duration, shrink func(*finding.Failure, time.Duration) *finding.Failure) []*finding.Failure {
	if shrink == nil {
		shrink = shrinkOnce
	}
	smallest := make([]*finding.Failure, len(failures))
	end := time.Now().Add(budget)
	cores := runtime.GOMAXPROCS(0)
	_ = search.Each(len(failures), func(i int) error { // it returns no error
		turnsLeft := (len(failures) - i + cores - 1) / cores
		smallest[i] = shrink(&failures[i], time.Until(end)/time.Duration(turnsLeft))
		return nil
	})
	return smallest
}

func shrinkOnce(f *finding.Failure, budget time.Duration) *finding.Failure {
	if f.Shrunk && !f.Unfinished {
		return f
	}
	return f.ShrinkWithin(budget)
}
