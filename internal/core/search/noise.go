package search

// Random timing noise, for bugs that need several delays or one that is not enumerated.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

var latencies = []time.Duration{5 * time.Millisecond, 50 * time.Millisecond, 500 * time.Millisecond}

// noise returns latencies, slow disks and varying map orders for some processes, and up to three
// pauses.
func (x *Staged) noise(source Source) (all []faults.Fault) {
	for _, fault := range x.Singles {
		if fault.Kind == faults.Latency && source.Below(2, "latency") == 0 {
			fault.Span = latencies[source.Below(len(latencies), "span")]
			all = append(all, fault)
		} else if (fault.Kind == faults.SlowDisk || fault.Kind == faults.MapOrder) && source.Below(2, "noise") == 0 {
			all = append(all, fault)
		}
	}
	operations := x.Survey.operations
	if len(operations) == 0 || !x.Allows(faults.Pause) {
		return all
	}
	for range 1 + source.Below(3, "pauses") {
		at := operations[source.Below(len(operations), "operation")]
		for tries := 0; at.library && tries < 8; tries++ { // prefer the code under test
			at = operations[source.Below(len(operations), "operation")]
		}
		if x.spares(faults.Pause, at.Site) {
			continue
		}
		pause := at.Fault(faults.Pause, faults.Before)
		pause.Span = (injection.MaxPause >> source.Below(10, "span")).Round(time.Millisecond)
		all = append(all, pause)
	}
	return all
}
