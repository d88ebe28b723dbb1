package stress

// Each run initializes all packages, so one slow initializer can take most of the budget.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// leastCostly is the real time below which an initializer is not worth a note.
const leastCostly = 5 * time.Millisecond

// InitCost is the evidence against one initializer.
type InitCost struct {
	// Runs counts the runs of which it has taken most of the time.
	Runs int
	// Least is its shortest time in those, which is the least distorted by the machine's load.
	Least time.Duration
}

// noteInitCost adds a run that has taken the given real time.
func (s *State) noteInitCost(run journal.Scheduling, took time.Duration) {
	if run.InitializerTook < max(leastCostly, took/2) {
		return
	}
	if s.InitCosts == nil {
		s.InitCosts = map[string]InitCost{}
	}
	cost := s.InitCosts[run.SlowestInitializer]
	if cost.Runs == 0 || run.InitializerTook < cost.Least {
		cost.Least = run.InitializerTook
	}
	cost.Runs++
	s.InitCosts[run.SlowestInitializer] = cost
}

// CostlyNote names the initializer that has taken most of the time of most runs, if there is one.
// A single run shows nothing, since the machine may have been busy.
func (s *State) CostlyNote() (Note, bool) {
	for site, cost := range s.InitCosts {
		if cost.Runs > max(1, s.Runs/2) {
			const format = "the package initializer at %s takes most of each run, %v. Use sync.OnceValue to defer it"
			return Note{Kind: Costly, Subject: fmt.Sprintf(format, site, cost.Least.Round(time.Millisecond))}, true
		}
	}
	return Note{}, false
}
