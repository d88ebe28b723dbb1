package search

// Random plans, for bugs that need an order of goroutines, several delays, or another workload.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// schedule returns a random schedule with up to two faults. Every second one has noisy time.
func (x *Searcher) schedule(number int) Trial {
	source := Seeded(x.Seed, -2-number)
	var all []faults.Fault
	for range min(len(x.Singles), source.Below(3, "faults")) {
		all = append(all, x.randomFault(source))
	}
	return x.varied(source, all, source.Below(2, "noisy") == 0)
}

func (x *Searcher) pair(number int) Trial {
	source := Seeded(x.Seed, number)
	return x.trialWith(x.randomFault(source), x.randomFault(source))
}

// randomFault returns a single fault, or as often a sampled one.
func (x *Searcher) randomFault(source Source) faults.Fault {
	if len(x.sampled) > 0 && source.Below(2, "sampled") == 0 {
		return oneOf(source, "fault", oneOf(source, "kind", x.sampled...)...)
	}
	return oneOf(source, "fault", x.Singles...)
}

// varied gives faults another seed, which changes the order of goroutines and the workload, and
// noise. With delays, it also slows down links, disks and goroutines.
func (x *Searcher) varied(source Source, all []faults.Fault, delays bool) Trial {
	const seeds = 1_000_000 // short enough to read
	trial := Trial{faults.Plan{Schedule: faults.Seeded, Faults: all}, 1 + uint64(source.Below(seeds, "seed"))}
	if x.Varies {
		trial.Plan.Workload = &faults.Workload{Random: true}
	}
	for _, variants := range x.noise {
		if d, _ := injection.Lookup(variants[0].Kind); (delays || d.Harmless) && source.Below(2, "noise") == 0 {
			trial.Plan.Faults = append(trial.Plan.Faults, oneOf(source, "variant", variants...))
		}
	}
	if delays && len(x.pausable) > 0 {
		for range 1 + source.Below(3, "pauses") {
			trial.Plan.Faults = append(trial.Plan.Faults, x.pause(source)...)
		}
	}
	return trial
}

// pause stops a goroutine for a random time, or for the longest and with what follows up on that.
func (x *Searcher) pause(source Source) []faults.Fault {
	at := []Site{oneOf(source, "operation", x.pausable...)}
	candidates := x.candidates(at, enumerated)
	if len(candidates) == 0 {
		return nil
	}
	pause := candidates[0].fault
	for _, f := range followUpsOf(pause) {
		if seconds := x.secondFaults(f, at); f.At == injection.During && len(seconds) > 0 && source.Below(3, "follow-up") == 0 {
			return []faults.Fault{pause, oneOf(source, "second", seconds...)}
		}
	}
	pause.Span = (pause.Span >> source.Below(10, "span")).Round(time.Millisecond)
	return []faults.Fault{pause}
}

// survivable keeps a plan from losing more processes than the test allows: no system survives the
// loss of all. A further one restarts, and its files stay whole.
func (x *Searcher) survivable(t Trial) Trial {
	var lost []string
	var kept []faults.Fault
	for _, fault := range t.Plan.Faults {
		switch d, _ := injection.Lookup(fault.Kind); {
		case !d.Damages && (!d.Loses || fault.Span != 0), slices.Contains(lost, fault.Process):
		case x.MayLose(append(lost, fault.Process)...):
			lost = append(lost, fault.Process)
		case d.Damages:
			continue
		default:
			fault.Span = injection.RestartDelay
		}
		kept = append(kept, fault)
	}
	t.Plan.Faults = kept
	return t
}
