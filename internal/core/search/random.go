package search

// Random plans, for bugs that need an order of goroutines, several delays, or another workload.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// seeds bounds those of random plans, which keeps them short enough to read.
const seeds = 1_000_000

// schedule returns a random schedule with up to two faults.
func (x *Searcher) schedule(number int) Trial {
	source := Seeded(x.Seed, -2-number)
	var all []faults.Fault
	for range min(len(x.Singles), source.Below(3, "faults")) {
		all = append(all, x.randomFault(source))
	}
	return x.varied(source, all)
}

// randomFault returns a single fault, or as often a sampled one.
func (x *Searcher) randomFault(source Source) faults.Fault {
	if len(x.sampled) > 0 && coin(source, "sampled") {
		return oneOf(source, "fault", oneOf(source, "kind", x.sampled...)...)
	}
	return oneOf(source, "fault", x.Singles...)
}

// varied gives faults another seed, which changes the order of goroutines and the workload. It may
// also slow down links and disks, and pause goroutines.
func (x *Searcher) varied(source Source, all []faults.Fault) Trial {
	delays := coin(source, "delays")
	for _, variants := range x.noise {
		if d, _ := injection.Lookup(variants[0].Kind); (delays || d.Harmless) && coin(source, "noise") {
			all = append(all, oneOf(source, "variant", variants...))
		}
	}
	if len(x.pausable) > 0 {
		followed := coin(source, "follow-ups")
		for range source.Below(1+maxPauses(len(x.pausable)), "pauses") {
			all = append(all, x.pause(source, followed)...)
		}
	}
	// A cluster whose members all suffer serves nothing, and so does nothing wrong. Faults at a
	// point in time stay, since an outage has chosen how many members to hit.
	if members := x.Cluster(); len(members) >= 3 && len(all) > 0 && source.Below(allMembersOneIn, "all members") > 0 {
		victim := oneOf(source, "victim", all...).Process
		all = slices.DeleteFunc(all, func(f faults.Fault) bool {
			return f.Process != victim && slices.Contains(members, f.Process) && faultspec.BackendOf(f.Point) != faultspec.Time
		})
	}
	trial := Trial{faults.Plan{Schedule: faults.Seeded, Faults: all}, 1 + uint64(source.Below(seeds, "seed"))}
	if x.Varies {
		trial.Plan.Workload = &faults.Workload{Random: true}
	}
	return trial
}

// pause stops a goroutine for a random time. If followed, a second fault fires as the pause ends.
func (x *Searcher) pause(source Source, followed bool) (all []faults.Fault) {
	at := []Site{oneOf(source, "operation", x.pausable...)}
	for _, variants := range x.byKind(at, injection.Enumerated) {
		pause := variants[0]
		pause.Span = (pause.Span >> source.Below(pauseHalvings, "span")).Round(time.Millisecond)
		all = append(all, pause)
		for _, f := range followUpsOf(pause) {
			if followed && f.At == injection.During {
				all = append(all, x.secondFaults(f, at)...)
			}
		}
	}
	return all
}

func coin(source Source, name string) bool { return source.Below(2, name) == 0 }

func oneOf[T any](source Source, name string, values ...T) T {
	return values[source.Below(len(values), name)]
}

// shuffled works in place.
func shuffled[T any](source Source, all []T) []T {
	for i := range all {
		other := source.Below(i+1, "order")
		all[i], all[other] = all[other], all[i]
	}
	return all
}

// survivable keeps a plan from losing more processes than the test allows: no system survives the
// loss of all. A further one restarts, and its files stay whole.
func (x *Searcher) survivable(t Trial) Trial {
	var lost []string
	var kept []faults.Fault
	for _, fault := range t.Plan.Faults {
		d, _ := injection.Lookup(fault.Kind)
		switch {
		case !d.Damages && (!d.Loses || fault.Span != 0), slices.Contains(lost, fault.Process):
		case x.MayLose(append(lost, fault.Process)...):
			lost = append(lost, fault.Process)
		case d.Damages:
			continue
		default:
			fault.Span = injection.RestartDelay
		}
		// A loss after which the process restarts is a crash, which the test may have excluded.
		if !d.Loses || fault.Span == 0 || x.Allows(injection.VisitOf(fault).Crash(fault.Position).Kind) {
			kept = append(kept, fault)
		}
	}
	t.Plan.Faults = kept
	return t
}
