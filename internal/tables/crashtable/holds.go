package crashtable

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Holds that let a rival in where a brief hold of a call does not: between two operations on
// shared memory, and after the end of a lease.

// maxSyncsOfLine bounds those of one line and one request, as in a loop. maxPauses bounds those of
// a span that get a hold.
const maxSyncsOfLine, maxPauses = 2, 12

// TraceSyncs makes the run record them, which slows it down. It must precede the first process.
func (r *Run) TraceSyncs() {
	type line struct {
		point           search.Visit
		number, request int
	}
	visits, turns := map[search.Visit]int{}, map[line]int{}
	others := r.world.Hooks.Synchronizing
	r.world.Hooks.Synchronizing = func(process string, now time.Duration, at simos.Operation) {
		if others != nil {
			others(process, now, at)
		}
		visit := search.Visit{Process: process, Point: at.Point}
		visits[visit]++
		if own := (line{visit, at.Line, len(r.Ops)}); at.IsOwn && turns[own] < maxSyncsOfLine {
			turns[own]++
			visit.Occurrence = visits[visit]
			r.Syncs = append(r.Syncs, history.Sync{Visit: visit, Time: now})
		}
	}
}

// pauseAtSyncs prefers the last operations, since a middleware has the first ones.
func (p *Planner) pauseAtSyncs() {
	own := slices.DeleteFunc(slices.Clone(p.span.Syncs), func(s history.Sync) bool { return s.Process != p.span.Process })
	if len(own) > maxPauses {
		p.Table.note(fmt.Sprintf("not checked: races in memory before the last %d lock or channel operations of a request", maxPauses))
		own = own[len(own)-maxPauses:]
	}
	for _, s := range own {
		p.add(stall, injection.SiteAt(s.Visit, s.Time), faults.Pause, faults.Before, p.span.Hold)
	}
}

// IsLease reports whether a duration that a call shows may be one. Recovery covers every lease.
func IsLease(length, recovery time.Duration) bool {
	return operation.MinLease <= length && length <= recovery
}

// Outlasting returns a hold in whose last part, which is as long as an ordinary hold, a lease has
// expired.
func Outlasting(lease, hold time.Duration) time.Duration {
	return lease.Round(time.Second) + time.Second + hold
}

// outlastLeases holds the caller at each call after it has taken a lease.
func (p *Planner) outlastLeases(work []Deed) {
	var leases []time.Duration
	for _, deed := range work {
		for _, lease := range leases {
			if len(deed.Uses) > 0 && !deed.Of(faultspec.Files) {
				p.hold(deed, Outlasting(lease, p.span.Hold))
			}
		}
		for _, lease := range deed.Leases {
			if IsLease(lease, p.subject.Rules.Recovery) {
				leases = append(leases, lease)
			}
		}
	}
}
