package crashtable

// Work in the background that races with itself. A job is read, and then claimed by a write. If
// another goroutine polls in between, both may run it, and nothing has to fail for that.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// holdJobs takes all calls of the scene. The claim is the first write to some polled data in the
// span, and after each poll that finds work, since a job may run in several passes. Any other hold
// could outlast a claim's lease, which is a slow call and no race.
func (p *Planner) holdJobs(all []Deed) {
	periods := p.polledData(all)
	isClaimed := map[string]bool{}
	own := slices.DeleteFunc(slices.Clone(all), func(d Deed) bool { return d.Process != p.span.Process })
	for i, deed := range own {
		if deed.IsIdle || !p.span.contains(deed.call) {
			continue
		}
		for _, use := range deed.Uses {
			period := periods[use.Object]
			switch {
			case deed.Period > 0 && !deed.MayWrite:
				isClaimed[use.Object] = false
			case use.Writes && period > 0 && !isClaimed[use.Object]:
				isClaimed[use.Object] = true
				if read, ok := readBefore(deed, use.Object, own[:i]); ok {
					p.hold(read, (period + history.BriefStall).Round(time.Millisecond))
				}
			}
		}
	}
}

// polledData returns the longest time between two polls of each table or key.
func (p *Planner) polledData(all []Deed) map[string]time.Duration {
	periods := map[string]time.Duration{}
	for _, poll := range all {
		for _, use := range poll.Uses {
			if poll.IsIdle && use.Object != window.AnyObject && use.Object != window.Files {
				periods[use.Object] = max(periods[use.Object], cmp.Or(poll.Period, p.subject.Rules.Recovery))
			}
		}
	}
	return periods
}

// readBefore returns the call on which a claim acts. It reports false if a lease protects the two.
func readBefore(claim Deed, object string, earlier []Deed) (read Deed, ok bool) {
	recent := slices.DeleteFunc(slices.Clone(earlier), func(d Deed) bool { return claim.Time-d.Time > history.BriefStall })
	isOfObject := func(d Deed) bool {
		return slices.ContainsFunc(d.Uses, func(use operation.Use) bool { return use.Object == object })
	}
	takesLease := func(d Deed) bool { return len(d.Leases) > 0 && d.MayWrite && !isOfObject(d) }
	for i, d := range slices.Backward(recent) {
		if isOfObject(d) {
			return d, !d.MayWrite && !slices.ContainsFunc(recent[:i], takesLease)
		}
	}
	return read, false
}
