package search

// Shrink passes that replace faults, where dropping one would let the run pass.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// oneLongerFault tries each fault alone, for as long as all of them have lasted together. Several
// short faults often only add up to one that outlasts a lease. A longer span than their sum could
// fail for a new reason, such as the limit of the run.
func oneLongerFault(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	if len(p.Faults) < 2 || len(p.Faults) > FewFaults {
		return p
	}
	var total time.Duration
	for _, fault := range p.Faults {
		if isOutage(fault) {
			total += fault.Span
		}
	}
	for _, fault := range p.Faults {
		if !isOutage(fault) || fault.Span == total {
			continue
		}
		fault.Span = total
		candidate := p
		candidate.Faults = []faults.Fault{fault}
		if fails(candidate) {
			return candidate
		}
	}
	return p
}

// isOutage reports whether the span of a fault is the time for which it lasts.
func isOutage(fault faults.Fault) bool {
	entry, _ := faults.Lookup(fault.Kind)
	d, _ := injection.Lookup(fault.Kind)
	return fault.Span > 0 && fault.Span != faults.Forever && !entry.Signed && !d.FixedSpan && d.Lasts == injection.ForItsSpan
}

// simplerKinds tries the plainer kind of each fault that has one. A process that never restarts
// keeps its kind, which says that the test allows its loss.
func simplerKinds(p faults.Plan, fails func(faults.Plan) bool) faults.Plan {
	for i, fault := range p.Faults {
		d, _ := injection.Lookup(fault.Kind)
		if d.Simpler == "" || fault.Span == 0 {
			continue
		}
		candidate := p
		candidate.Faults = slices.Clone(p.Faults)
		candidate.Faults[i].Kind = d.Simpler
		if fails(candidate) {
			p = candidate
		}
	}
	return p
}
