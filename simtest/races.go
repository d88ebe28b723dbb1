package simtest

import (
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/properties"
)

// noRace is an invariant of every world under -race.
const noRace = "no process has a data race"

// collectRaces does not end the run. So its journal is the same as without -race, and a race that
// is accepted hides nothing.
func (w *World) collectRaces() {
	for _, what := range w.stores.kernel.NewRaces() {
		w.races = append(w.races, w.violation(noRace, what))
	}
}

// acceptedRaces counts runs by the index of a finding in Options.Accept. A race needs no fault, and
// one that is accepted by its text alone must also pass the fault-free run and every kept plan.
type acceptedRaces struct {
	mutex sync.Mutex
	runs  map[int]int
}

// unaccepted returns the other races of a run.
func (a *acceptedRaces) unaccepted(races []properties.Violation, accept []Finding) []properties.Violation {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	for i, finding := range accept {
		if finding.needsFault() || !slices.ContainsFunc(races, finding.describes) {
			continue
		}
		if a.runs == nil {
			a.runs = map[int]int{}
		}
		a.runs[i]++
		races = slices.DeleteFunc(races, finding.describes)
	}
	return races
}

// addTo is called after the last run.
func (a *acceptedRaces) addTo(report *Report) {
	for i := range report.Accepted {
		report.Accepted[i].Runs += a.runs[i]
	}
}
