package crashtable

// Work that a store aborts because of another client. Unlike a lost request, that keeps the
// connection, and so reaches the code that retries a transaction.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// abort is a column that only an application has.
const abort = "abort"

// aborts takes the work of the current span, and all calls of its scene.
func (p *Planner) aborts(work, all []Deed) {
	if !p.subject.compares() || p.span.Shape != Working || p.span.Effort != Thorough {
		return
	}
	locks := p.locksBefore(slices.DeleteFunc(slices.Clone(all), Deed.IsEmbedded))
	for _, deed := range work {
		if deed.Has(operation.Abortable) {
			p.add(abort, deed.Site, faults.SerializationFailure, faults.Before, 0)
		}
		if visit, ok := locks[deed.Event]; ok {
			site := injection.SiteAt(visit, deed.Time)
			site.Call = true
			p.add(abort, site, faults.SQLiteBusy, faults.Before, 0)
			if !p.subject.SharesSQLite && p.Permits(site.Fault(faults.SQLiteBusy, faults.Before), site) {
				p.Table.note("not checked: SQLite's busy error. If your program can have several connections, set Service.SharesSQLite")
			}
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
