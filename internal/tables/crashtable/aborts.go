package crashtable

// Work that a store aborts because of another client. Unlike a lost request, that keeps the
// connection, and so reaches the code that retries a transaction.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// abort is a column that only an application has.
const abort = "abort"

// aborts takes the work of the current span, and all calls of its scene.
func (p *Planner) aborts(work, all []Deed) {
	isStep := p.span.isStep()
	if p.subject.compares() && (isStep || p.span.Shape == Starting) {
		p.cutScripts(work)
	}
	if !p.subject.compares() || !isStep {
		return
	}
	p.abortAt(work, operation.MayDeadlock, faults.Deadlock, 0)
	// Nothing can lock out the only connection to a file.
	hasRivals := slices.ContainsFunc(work, func(d Deed) bool { return d.Has(operation.HasRivals) })
	if hasRivals {
		p.abortAt(work, operation.AwaitsReaders, faults.SQLiteBusyCommit, p.subject.Rules.Outage())
	}
	p.replaceConnections(work, all)
	locks := p.locksBefore(slices.DeleteFunc(slices.Clone(all), Deed.IsEmbedded))
	hasFailed := map[callKey]bool{}
	for _, deed := range work {
		if deed.Has(operation.Abortable) {
			p.add(abort, deed.Site, faults.SerializationFailure, faults.Before, 0)
		}
		if deed.Has(operation.FailsAlone) && !hasFailed[deed.key] { // a loop gets it once
			hasFailed[deed.key] = true
			p.add(abort, deed.Site, faults.FailStatement, faults.Before, 0)
		}
		if visit, ok := locks[deed.Event]; ok {
			site := injection.SiteAt(visit, deed.Time)
			site.Call = true
			if hasRivals {
				p.add(abort, site, faults.SQLiteBusy, faults.Before, 0)
			} else if !slices.ContainsFunc(all, Deed.IsEmbedded) {
				p.Table.note("not checked: SQLite's busy error, since only database/sql shows whether there can be several connections")
			}
		}
	}
}

// abortAt injects a fault at each call with an effect. Only the last is likely, since the most work
// is lost there.
func (p *Planner) abortAt(work []Deed, effect operation.Effect, kind faults.Kind, span time.Duration) {
	known := len(p.Plans)
	for _, deed := range work {
		if deed.Has(effect) {
			p.add(abort, deed.Site, kind, faults.Before, span)
		}
	}
	for i := known; i < len(p.Plans)-1; i++ {
		p.Plans[i].IsLikely = false
	}
}

// maxCuts bounds the faults in one script.
const maxCuts = 8

// cutScripts stops each request between its statements. Only the first such plan is likely.
func (p *Planner) cutScripts(work []Deed) {
	known := len(p.Plans)
	for _, deed := range work {
		if deed.Access == nil {
			continue
		}
		for i := range deed.Access.Cuts {
			fault := deed.Fault(faults.CutScript, faults.Before)
			fault.Count = i + 1
			if isInSample(i, deed.Access.Cuts, maxCuts) {
				p.addFault(abort, deed.Site, fault)
			}
		}
	}
	for i := known + 1; i < len(p.Plans); i++ {
		p.Plans[i].IsLikely = false
	}
}

// lostSettings explains a finding that no failed call and no rival does.
const lostSettings = "The pool has replaced its connection, and the new one lacks what a statement had set on the old. " +
	"Put such a setting into the DSN."

func replacesConnections(f faults.Fault) bool { return f.Kind == faults.ReplaceConnections }

// replaceConnections lets a process lose its settings before the work of the span, and after each
// setting within it. Only the first such plan of a process is likely: it covers the later steps.
func (p *Planner) replaceConnections(work, all []Deed) {
	var places []Deed
	earlier := slices.DeleteFunc(slices.Clone(all), func(d Deed) bool {
		return d.Process != p.span.Process || d.answered.Event > p.span.From.Event || !d.Backend.Is(faultspec.Tables)
	})
	configures := func(d Deed) bool { return d.Has(operation.Configures) }
	if len(work) > 0 && slices.ContainsFunc(earlier, configures) {
		places = append(places, earlier[len(earlier)-1])
	}
	for _, deed := range work {
		if configures(deed) {
			places = append(places, deed)
		}
	}
	isReplacement := func(plan Plan) bool {
		return slices.ContainsFunc(plan.Faults, replacesConnections) && plan.Faults[0].Process == p.span.Process
	}
	for _, deed := range places {
		known := len(p.Plans)
		p.add(abort, deed.Site, faults.ReplaceConnections, faults.After, 0)
		if len(p.Plans) > known {
			p.Plans[known].IsLikely = !slices.ContainsFunc(p.Plans[:known], isReplacement)
		}
	}
}

// locksBefore returns the last write lock of SQLite before each call of the span's process, by the
// call's event. A lock that no call follows has written nothing, as that of an idle poll.
func (p *Planner) locksBefore(all []Deed) map[int]search.Visit {
	j := p.baseline.Journal
	locks := map[int]search.Visit{}
	visit := search.Visit{Process: p.span.Process, Point: simdisk.PointLock}
	for _, lock := range j.Locks {
		if j.ProcessName(lock.Process) != visit.Process {
			continue
		}
		visit.Occurrence++
		next := slices.IndexFunc(all, func(d Deed) bool { return d.Process == visit.Process && d.Event >= lock.Before })
		if next < 0 {
			break
		}
		all = all[next:]
		if lock.Before > p.span.From.Event {
			locks[all[0].Event] = visit
		}
	}
	return locks
}
