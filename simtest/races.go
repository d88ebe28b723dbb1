package simtest

import (
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/explore"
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

// addTo is called after the last run. Only the report of a search lists every finding already.
func (a *acceptedRaces) addTo(report *Report, accept []Finding) {
	listed := len(report.Accepted) == len(accept)
	for i, finding := range accept {
		if listed {
			report.Accepted[i].Runs += a.runs[i]
		} else if a.runs[i] > 0 {
			report.Accepted = append(report.Accepted, Accepted{finding, a.runs[i]})
		}
	}
}

// onePerBug keeps the first failure of each invariant, and one of each race. So the replay of a
// run's second race shows that race.
func onePerBug(failures []explore.Failure) []explore.Failure {
	kept := explore.PerProperty(slices.Clone(failures))
	for _, failure := range failures {
		same := func(other explore.Failure) bool {
			return other.Violation.Property == noRace && placeIn(other.Violation.What) == placeIn(failure.Violation.What)
		}
		if failure.Violation.Property == noRace && !slices.ContainsFunc(kept, same) {
			kept = append(kept, failure)
		}
	}
	return kept
}
