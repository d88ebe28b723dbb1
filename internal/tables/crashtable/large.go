package crashtable

// Faults that are larger than one call or one process. A driver hides a single error by a retry,
// and a healthy worker hides the outage of another.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// BurstLength is more tries than the usual drivers make by themselves.
const BurstLength = 5

// LongOutage also outlasts the two minutes for which some clients try to reconnect.
func LongOutage(recovery time.Duration) time.Duration { return max(3*recovery, 150*time.Second) }

func (s *Subject) longOutage() time.Duration { return LongOutage(s.Rules.Recovery) }

// IsLarge reports whether a plan belongs to one of the columns of this file.
func (t *Table) IsLarge(plan Plan) bool { return t.Cells[plan.Cell].isLarge() }

func (c Cell) isLarge() bool {
	return slices.Contains([]string{errorBurst, longOutage, storeRace}, c.Fault)
}

// ExcludeFurther labels the large faults and the generated workloads as left out by the options.
func (p *Planner) ExcludeFurther() {
	for i := range p.Table.Cells {
		if cell := &p.Table.Cells[i]; cell.isLarge() && cell.Plans > 0 {
			cell.Plans = 0
			cell.Excluded = true
		}
	}
	p.Table.Cell(otherWorkloads, noFault).Excluded = true
}

// largeAtCall adds the large faults of a call, unless the same call has had them in another window.
func (p *Planner) largeAtCall(c call) {
	if c.Event <= p.span.From.Event {
		return
	}
	if p.enlarged[c.key] {
		p.skipped = append(p.skipped, skippedCall{c, p.trial, p.span})
		return
	}
	p.enlarged[c.key] = true
	burst := c.Fault(faults.LoseCall, faults.Before)
	burst.Count = BurstLength
	p.addFault(errorBurst, c.Site, burst)
	// A server refuses a command for all its callers, so in a window one stands for the others.
	command := callKey{point: c.Point, command: p.span.Window}
	if p.span.Shape == Working && c.MayChange() { // that window has all steps of a request
		command.code = c.Code
	}
	switch {
	case c.Of(faultspec.Network) || p.enlarged[command]:
	case !p.Permits(burst, c.Site):
		p.Table.Cell(p.span.Window, longOutage).Excluded = true
	default:
		p.enlarged[command] = true
		p.add(longOutage, c.Site, faults.Refuse, faults.Before, p.subject.longOutage())
	}
}

// storeRaces lets other clients run in the middle of a call, where its store allows that.
func (p *Planner) storeRaces(c call) {
	if c.Event <= p.span.From.Event {
		return
	}
	for _, definition := range injection.All() {
		if definition.Traits.Has(injection.Interleaves) && p.Applies(definition.Kind, c.Site) {
			p.add(storeRace, c.Site, definition.Kind, faults.Before, history.RaceSpan)
		}
	}
}

// longOutages takes down all workers, their network, and each of their brokers. all lists every
// call of the scene.
func (p *Planner) longOutages(all []call) {
	at := p.span.From.Time + min(IntoSpan, max(time.Millisecond, (p.span.To.Time-p.span.From.Time)/2))
	p.outageOf(faults.Crash, at, p.subject.workers())
	p.outageOf(faults.Partition, at, p.subject.workers())
	for _, process := range p.processes {
		if p.subject.isServer(process) && slices.ContainsFunc(all, func(c call) bool { return c.Peer == process }) {
			p.outageOf(faults.Crash, at, []string{process})
		}
	}
}

func (p *Planner) outageOf(kind faults.Kind, at time.Duration, processes []string) {
	var sites []search.Site
	var all []faults.Fault
	for _, process := range processes {
		site := timeSite(process, at)
		fault := site.Fault(kind, faults.Before)
		fault.Span = p.subject.longOutage()
		sites = append(sites, site)
		all = append(all, fault)
	}
	p.addFaults(longOutage, sites, all)
}
