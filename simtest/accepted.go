package simtest

// A race or a failed assertion that is accepted whatever the faults does not fail its run. It may
// occur in every run, also in the fault-free one and in kept plans, and would hide all else.

import (
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// acceptedInRun is what one run has passed over.
type acceptedInRun struct {
	accept []Finding
	met    []int // indexes of accept
}

// accepts reports whether the run goes on as if the violation had not happened.
func (a *acceptedInRun) accepts(v finding.Violation) (accepted bool) {
	for i, finding := range a.accept {
		if !finding.needsFault() && finding.describes(v) {
			if accepted = true; !slices.Contains(a.met, i) {
				a.met = append(a.met, i)
			}
		}
	}
	return accepted
}

// acceptedTotals adds up the runs of a search, which are concurrent.
type acceptedTotals struct {
	mutex sync.Mutex
	runs  map[int]int // by index of Options.Accept
}

func (t *acceptedTotals) add(run acceptedInRun) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, i := range run.met {
		if t.runs == nil {
			t.runs = map[int]int{}
		}
		t.runs[i]++
	}
}

func (t *acceptedTotals) any() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.runs) > 0
}

// addTo is called after the last run. Only the report of a search lists every finding already.
func (t *acceptedTotals) addTo(report *Report, accept []Finding) {
	listed := len(report.Accepted) == len(accept)
	for i, finding := range accept {
		if listed {
			report.Accepted[i].Runs += t.runs[i]
		} else if t.runs[i] > 0 {
			report.Accepted = append(report.Accepted, Accepted{finding, t.runs[i]})
		}
	}
}
