package search

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// roundSpans are the values to which a span shrinks.
var roundSpans = func() (all []time.Duration) {
	for _, seconds := range []float64{
		0.001, 0.01, 0.05, 0.1, 0.25, 0.5, 1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 35, 45,
		60, 90, 120, 180, 300, 600, 900, 1200, 1800, 2700, 3600,
	} {
		all = append(all, time.Duration(seconds*1000)*time.Millisecond)
	}
	return all
}()

// shorterSpans bisects the round values below each span.
func shorterSpans(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for i, fault := range p.Faults {
		entry, _ := faults.Lookup(fault.Kind)
		if d, _ := injection.Lookup(fault.Kind); entry.Zero != "" || d.FixedSpan { // Zero: as the restart delay of a crash
			continue
		}
		if fault.Span == faults.Forever { // a call that does return is another fault
			continue
		}
		high, _ := slices.BinarySearch(roundSpans, fault.Span.Abs())
		for low := 0; low < high; {
			middle, candidate := (low+high)/2, p
			candidate.Faults = slices.Clone(p.Faults)
			candidate.Faults[i].Span = roundSpans[middle] * (fault.Span / fault.Span.Abs())
			if fails(candidate) {
				p, high = candidate, middle
			} else {
				low = middle + 1
			}
		}
	}
	return p
}
