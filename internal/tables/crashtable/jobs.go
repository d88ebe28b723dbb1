package crashtable

// Work in the background that races with itself. A job is read, and then claimed by a write. If
// another goroutine polls in between, both may run it, and nothing has to fail for that.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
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
			for _, hold := range holdsIn(gap, use.Object) {
				p.holdUntilPoll(hold, use.Object, period, all)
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

// holdsIn returns the calls of a gap whose answers are held. The last read is the one on which a
// claim acts. The first has found the job, perhaps with others, and locks out the poll until its
// transaction ends.
func holdsIn(gap []Deed, object string) []Deed {
	if len(gap) == 0 {
		return nil
	}
	first, last := gap[0], gap[0]
	isBoundary := func(d Deed) bool { return d.Access != nil && d.Access.Boundary != 0 }
	if i := slices.IndexFunc(gap, isBoundary); i >= 0 && gap[i].Access.Boundary == operation.Commit {
		first = gap[i]
	}
	for _, d := range gap[:len(gap)-1] {
		if d.uses(object) {
			last = d
		}
	}
	return []Deed{first, last}
}

// holdUntilPoll prefers to delay the request until just before a poll. A brief hold is then enough,
// whereas one of a whole period may outlast the timeout of the held call.
func (p *Planner) holdUntilPoll(h Deed, object string, period time.Duration, all []Deed) {
	wholePeriod := (period + history.BriefStall).Round(time.Millisecond)
	if h.IsEmbedded() {
		p.holdEmbedded(h.call, faults.Unanswered, wholePeriod)
		return
	}
	poll := slices.IndexFunc(all, func(d Deed) bool { return d.Time > h.Time+history.BriefStall && d.uses(object) && d.IsIdle })
	request, isSent := p.requestBefore(all)
	if poll < 0 || !isSent || all[poll].Time-h.Time > p.subject.Rules.Recovery/2-history.BriefStall { // the client's timeout
		p.add(stall, h.Site, faults.Stall, faults.Unanswered, wholePeriod)
		return
	}
	delay := request.Fault(faults.Stall, faults.Before)
	delay.Span = (all[poll].Time - h.Time - history.BriefStall/2).Round(time.Millisecond)
	hold := h.Fault(faults.Stall, faults.Unanswered)
	hold.Span = history.BriefStall
	for _, d := range all { // other polls now come before the held call
		if d.IsIdle && d.Process == h.Process && d.Point == h.Point && h.Time < d.Time && d.Time < h.Time+delay.Span {
			hold.Occurrence++
		}
	}
	p.addFaults(stall, []search.Site{h.Site, h.Site}, []faults.Fault{delay, hold})
}

// requestBefore returns the client's last packet before the span.
func (p *Planner) requestBefore(all []Deed) (request Deed, ok bool) {
	for _, d := range slices.Backward(all) {
		if d.Event < p.span.From.Event && d.Process == Client && d.Of(faultspec.Network) && d.Verb == "send" {
			return d, true
		}
	}
	return request, false
}

func (d Deed) uses(object string) bool {
	return slices.ContainsFunc(d.Uses, func(use operation.Use) bool { return use.Object == object })
}

// writes does not hold for a query that only locks its rows.
func (d Deed) writes(object string) bool {
	return slices.ContainsFunc(d.Uses, func(use operation.Use) bool { return use.Object == object && use.Writes })
}
