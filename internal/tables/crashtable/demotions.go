package crashtable

// A failover that leaves the open connections read-only. The fault never ends, so only a program
// that opens new ones recovers.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// staysReadOnly explains a finding whose example has that fault.
const staysReadOnly = "The open connections refuse every write, and only new ones reach the writer. Close a connection " +
	"that gets this error, or limit its lifetime. If your store cannot fail over like this, remove Service.ReadOnlyFailover."

// afterDemotion ends the headline of such a finding.
const afterDemotion = " after a read-only failover"

func demotes(f faults.Fault) bool { return f.Kind == faults.ReadOnlyFailover }

// HasDemoted reports whether that fault has fired.
func (r *Run) HasDemoted() bool {
	return slices.ContainsFunc(r.injections, func(in history.Injection) bool { return demotes(in.Fault) })
}

// demoteStores fails each store over that the work of a step writes, at the first call to it. Only
// the first such plan of a process and a store is likely: it covers the later steps.
func (p *Planner) demoteStores(work []Deed) {
	if !p.subject.ReadOnlyFailovers || !p.span.isStep() {
		return
	}
	var seen []string
	for _, deed := range work {
		writesIt := func(other Deed) bool { return other.Peer == deed.Peer && other.MayWrite }
		isFirst := deed.Backend.Store().Demotes && !timeline.IsHandshake(deed.Point) && !slices.Contains(seen, deed.Peer)
		if !isFirst || !slices.ContainsFunc(work, writesIt) {
			continue
		}
		seen = append(seen, deed.Peer)
		known := len(p.Plans)
		p.add(failover, deed.Site, faults.ReadOnlyFailover, faults.Before, 0)
		if link := [2]string{deed.Process, deed.Peer}; len(p.Plans) > known && !p.demoted[link] {
			p.demoted[link] = true
			p.Plans[known].IsLikely = true
		}
	}
}

// noteDemotion joins the findings that such a failover shows best. Each step fails in its own way,
// but one change of the pool fixes them all.
func (t *Table) noteDemotion(group *outcome.Finding, runs []example) {
	plainest := t.plainestOf(group, runs)
	if slices.ContainsFunc(runs[plainest.Index].trial.Faults, demotes) {
		plainest.AddSite("the read-only connections to " + plainest.Cause().Peer)
	}
}
