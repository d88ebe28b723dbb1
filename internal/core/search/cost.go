package search

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// What a run is assumed to cost in CPU time. It is estimated and not measured, so that a seed gives
// the same plans on every machine, whatever its load.
const (
	costOfRun       = 500 * time.Microsecond
	costOfEvent     = 4 * time.Microsecond
	costOfOperation = time.Microsecond / 2   // on a lock, a channel or an atomic
	costOfFile      = 50 * time.Microsecond  // for each change
	costOfRelay     = 200 * time.Microsecond // for each request to a store
	assumedCores    = 2
)

// fits reports whether all the single faults are likely to be tried within the budget.
func (x *Staged) fits() bool {
	cost := costOfRun + time.Duration(len(x.Baseline.Events))*costOfEvent + time.Duration(x.Survey.synchronized)*costOfOperation
	for _, s := range x.sites {
		if s.Of(faultspec.Files) {
			cost += costOfFile
		} else if faultspec.Relayed(s.Point) {
			cost += costOfRelay
		}
	}
	return cost.Seconds()*float64(x.Shard.Share(len(x.Singles))) <= x.Budget.Seconds()*assumedCores
}
