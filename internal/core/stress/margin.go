package stress

// The margin of a test: the shortest pause that makes it fail.

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// withSpan returns the same failure with pauses of another length, or nil.
func withSpan(f *finding.Failure, span time.Duration) *finding.Failure {
	if f.Outcome.Plan.Goroutines == nil {
		return nil
	}
	return again(f, withPauses(f.Outcome.Plan, span), world.Hooks{})
}

// withPauses returns a plan in which each pause has the given length.
func withPauses(plan faults.Plan, span time.Duration) faults.Plan {
	if plan.Goroutines == nil {
		return plan
	}
	switches := slices.Clone(plan.Goroutines.Switches)
	for i := range switches {
		if switches[i].Span > 0 {
			switches[i].Span = span
			switches[i].UntilTimer = false
		}
	}
	plan.Goroutines = &faults.Interleaving{Variant: plan.Goroutines.Variant, Switches: switches}
	return plan
}

// shortestPause bisects the span of a failure's pauses, to two digits or until the deadline.
func shortestPause(f *finding.Failure, deadline time.Time) *finding.Failure {
	if mere := withSpan(f, 0); mere != nil {
		return mere
	}
	for passes, fails := finding.MereSwitch, longestPause(f.Outcome.Plan); ; {
		span := rounded(math.Sqrt(float64(passes) * float64(fails)))
		if span <= passes || span >= fails {
			return f
		}
		if time.Now().After(deadline) {
			return unfinished(f)
		}
		if shorter := withSpan(f, span); shorter != nil {
			f, fails = shorter, span
		} else {
			passes = span
		}
	}
}

// unfinished marks a failure whose plan may have more than it needs.
func unfinished(f *finding.Failure) *finding.Failure {
	marked := *f
	marked.Unfinished = true
	return &marked
}

// rounded keeps two digits of a number of nanoseconds.
func rounded(span float64) time.Duration {
	return time.Duration(span).Round(time.Duration(math.Pow10(int(math.Log10(span)) - 1)))
}
