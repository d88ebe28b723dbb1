package swarm

// The faults. A plan has many more than fire: each waits for its visit to a step, and rare steps
// are reached only through other faults.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func (d *draw) drawPlan() faults.Plan {
	plan := faults.Plan{Schedule: oneOf(d, faults.Listed, faults.Seeded, faults.Seeded, faults.Seeded, faults.Slow)}
	terrain := d.terrain()
	kinds := explore.Swarm{Kinds: append(someOf(d, explore.Everything().Kinds), oneOf(d, commonKinds...))}
	// The manual forbids deletions by hand. They free a key, or let the collector take an event.
	kinds.Kinds = slices.DeleteFunc(kinds.Kinds, func(kind faults.Kind) bool {
		return (kind == faults.Delete && (d.used["a reused Key"] || d.used["Schedule"])) || (kind == faults.DeleteSubscriptions && d.used["EventRetention"])
	})
	d.each(oneOf(d, 0, 2, 4, 8, 8, 20, 20, 60), "fault", func(int) {
		fault := terrain.DrawFault(d, kinds)
		d.place(&fault)
		plan.Faults = append(plan.Faults, d.withWarningSign(fault)...)
		if d.has("faults in a row") && fault.Point != "" {
			plan.Faults = append(plan.Faults, terrain.Near(d, fault, oneOf(d, fault, terrain.DrawFault(d, kinds))))
		}
	})
	d.each(oneOf(d, 0, 0, 2, 6), "early step", func(int) {
		fault := faults.Fault{Kind: oneOf(d, faults.Actions...).Kind, Point: oneOf(d, terrain.Points...), Position: oneOf(d, faults.Before, faults.After)}
		if fault.Kind == faults.Unsubscribe || fault.Kind == faults.Close || fault.Kind == faults.PauseTopic || fault.Kind == faults.SkipEvent || fault.Kind == faults.RetryEvents {
			fault.Span = d.unit // the step has its own
		}
		fault.Process = faults.AnyProcess
		d.place(&fault)
		plan.Faults = append(plan.Faults, fault)
	})
	if d.random.IntN(3) == 0 && d.has("an orphaned event") {
		d.each(1, "orphan", func(int) { plan.Faults = append(plan.Faults, d.orphan()...) })
	}
	// Errors of the clock add up, and the invariants allow a date to be wrong by ten minutes.
	setBack := 0
	plan.Faults = slices.DeleteFunc(plan.Faults, func(f faults.Fault) bool {
		if f.Kind == faults.ClockBack {
			setBack++
		}
		return f.Kind == faults.ClockBack && setBack > 2
	})
	if len(d.aim.Kinds) > 0 {
		d.each(oneOf(d, 2, 3, 5), "aimed fault", func(int) {
			plan.Faults = append(plan.Faults, d.withWarningSign(d.aimedFault())...)
		})
	}
	return plan
}

// orphan returns the faults that leave an event to the audit: it becomes visible late, its
// publisher dies, and nobody is notified. Three such faults would hardly meet by chance.
func (d *draw) orphan() []faults.Fault {
	audited := protocol.AuditWindow + protocol.AuditInterval + 4*d.lease + 2*d.poll
	d.workload.StayFor = max(d.workload.StayFor, audited)
	d.workload.CloseAt += audited
	late := faults.Fault{
		Kind: faults.VisibilityGap, Process: faults.AnyProcess, Point: string(protocol.Publish), Position: faults.Before,
		Occurrence: oneOf(d, 1, 2, 3, 4), Span: oneOf(d, 30*time.Second, 100*time.Second),
	}
	dies := late
	dies.Kind, dies.Occurrence, dies.Span = faults.Crash, late.Occurrence+1, d.unit // before its next try
	return []faults.Fault{late, dies, {Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}}
}

// commonKinds are the faults that production meets most. Each run has one of them on.
var commonKinds = []faults.Kind{faults.Crash, faults.LoseCall, faults.LoseReply, faults.Stall, faults.Freeze, faults.LateCommand}

// someOf keeps a half, a quarter or a tenth of the values.
func someOf[T any](d *draw, values []T) []T {
	odds := oneOf(d, 2, 4, 10)
	return slices.DeleteFunc(slices.Clone(values), func(T) bool { return d.random.IntN(odds) > 0 })
}

// terrain has all steps, and several times those of a few families, such as "attempt". Faults that
// gather there meet in one recovery.
func (d *draw) terrain() explore.Terrain {
	t := explore.TerrainOfWorkload(d.workload)
	for range 3 {
		family, _, _ := strings.Cut(oneOf(d, t.Points...), ".")
		for _, point := range slices.Compact(slices.Sorted(slices.Values(t.Points))) {
			if strings.HasPrefix(point, family+".") {
				t.Points = append(t.Points, point, point)
			}
		}
	}
	return t
}

// place draws at which visit a fault fires. Most steps have only a few, and a poll has dozens.
func (d *draw) place(fault *faults.Fault) {
	fault.Occurrence = 1 + d.random.IntN(oneOf(d, 1, 2, 2, 4, 8, 24))
}

// aimedFault returns one of the Aim's. A pause outlasts the lease.
func (d *draw) aimedFault() faults.Fault {
	entry, _ := faults.Lookup(oneOf(d, d.aim.Kinds...))
	fault := faults.Fault{
		Kind: entry.Kind, Process: faults.AnyProcess, Point: oneOf(d, d.aim.Points...), Position: oneOf(d, entry.Positions...),
		Occurrence: 1 + d.random.IntN(oneOf(d, 1, 3, 8)),
	}
	isOfCall := fault.Position == faults.Unanswered || entry.Kind == faults.LateCommand
	switch {
	case isOfCall && slices.Contains(protocol.UserSteps, fault.Point):
		return d.aimedFault()
	case entry.Kind == faults.Crash:
		fault.Span = oneOf(d, d.unit, d.lease, 2*d.lease)
	case entry.Kind == faults.LateCommand:
		fault.Span = min(oneOf(d, d.unit, d.lease/2, d.lease), entry.Most)
	case entry.Span != "":
		fault.Span = d.lease + oneOf(d, d.unit/2, 2*d.unit, d.lease)
	}
	return fault
}

// withWarningSign may put a mild fault at the visit before a fault. Systems seldom fail from one
// moment to the next, and a slow reply or a slow clock uses up the margin that the fault needs.
func (d *draw) withWarningSign(fault faults.Fault) []faults.Fault {
	if fault.Point == "" || slices.Contains(protocol.UserSteps, fault.Point) || !d.has("warning signs") {
		return []faults.Fault{fault}
	}
	sign := fault
	sign.Kind, sign.Position, sign.Span, sign.Count = faults.Stall, faults.Unanswered, d.lease/4, 0
	if d.random.IntN(3) == 0 {
		sign.Kind, sign.Position, sign.Span = faults.Drift, faults.Before, -5*time.Minute
	}
	fault.Occurrence++
	return []faults.Fault{sign, fault}
}
