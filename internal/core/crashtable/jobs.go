package crashtable

// Work in the background that races with itself. A job is read, and then claimed by a write. If
// another goroutine polls in between, both may run it, and nothing has to fail for that.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// holdJobs takes all calls of the scene. A span's first write to some polled data is taken for the
// claim. A later hold could outlast that claim's lease, which is a slow call and no race.
func (p *Planner) holdJobs(all []Deed) {
	periods := p.polledData(all)
	own := slices.DeleteFunc(slices.Clone(all), func(d Deed) bool { return d.Process != p.span.Process })
	for i, claim := range own {
		for _, use := range claim.Uses {
			period := periods[use.Object]
			if !use.Writes || period == 0 || !p.span.contains(claim.call) {
				continue
			}
			gap := sinceRead(use.Object, own[:i+1])
			// A recurring job makes the same claim in the idle application.
			isOfStep := func(d Deed) bool { return !d.IsIdle && d.uses(use.Object) }
			if claim.IsIdle && !slices.ContainsFunc(gap, isOfStep) {
				continue
			}
			delete(periods, use.Object)
			p.holdIn(gap, period+history.BriefStall)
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

// sinceRead takes calls that end with a claim, and returns those from the first read on which it
// acts. It returns none if there is no such read, or if a lease protects the two.
func sinceRead(object string, calls []Deed) (gap []Deed) {
	claim := len(calls) - 1
	for i, d := range slices.Backward(calls[:claim]) {
		switch {
		case calls[claim].Time-d.Time > history.BriefStall, d.writes(object):
			return gap
		case d.uses(object):
			gap = calls[i:]
		case d.MayWrite && slices.ContainsFunc(d.Leases, func(lease time.Duration) bool { return lease > 0 }):
			return nil
		}
	}
	return gap
}

// holdIn holds the claim at the end of a gap. If a transaction begins in the gap, the job is also
// held before that, since the transaction may lock out the poll.
func (p *Planner) holdIn(gap []Deed, length time.Duration) {
	if len(gap) == 0 {
		return
	}
	p.holdBefore(gap[len(gap)-1], length)
	for _, d := range slices.Backward(gap) {
		if d.Access != nil && d.Access.Boundary == operation.Begin {
			p.holdBefore(d, length)
			return
		}
	}
}

func (p *Planner) holdBefore(deed Deed, length time.Duration) {
	length = length.Round(time.Millisecond)
	if deed.IsEmbedded() {
		p.holdEmbedded(deed.call, faults.Before, length)
		return
	}
	p.add(stall, deed.Site, faults.Stall, faults.Before, length)
}

func (d Deed) uses(object string) bool {
	return slices.ContainsFunc(d.Uses, func(use operation.Use) bool { return use.Object == object })
}

// writes does not hold for a query that only locks its rows.
func (d Deed) writes(object string) bool {
	return slices.ContainsFunc(d.Uses, func(use operation.Use) bool { return use.Object == object && use.Writes })
}
