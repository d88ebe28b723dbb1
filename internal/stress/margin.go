package stress

// The margin of a test: the shortest pause that makes it fail.

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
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

// isCloseCall reports whether a test has run into its timeout although what it waits for is there:
// only the goroutine that fails was paused, and its select had both cases ready. No fix can prevent
// that. A short timeout still counts, since real machines stall for so long.
func isCloseCall(f *finding.Failure) bool {
	const shortTimeout = 100 * time.Millisecond
	if !f.Violation.Assertion || !f.Violation.Expired.OfTest || longestPause(f.Outcome.Plan) < shortTimeout {
		return false
	}
	var paused, failing []uint64
	again(f, f.Outcome.Plan, world.Hooks{
		Visiting: func(v *simos.Visit) {
			switch {
			case v.Before != nil && v.Before.Span > 0:
				paused = append(paused, v.Self.Lineage)
			case v.After != nil && v.After.Span > 0:
				paused = append(paused, 0) // the goroutine that it starts or wakes
			}
		},
		Failing: func(string) { failing = append(failing, hooks.Runtime.Switches.Self().Lineage) },
	})
	isOther := func(goroutine uint64) bool { return goroutine != failing[0] }
	return len(failing) > 0 && !slices.ContainsFunc(paused, isOther) && finding.LosesToOwnTimeout(f)
}

func closeCallText(f *finding.Failure) string {
	return f.Violation.Site + " fails if the test itself stalls for its whole timeout, although its event is there"
}
