package audit

// The requests and the committed writes of a run.

import (
	"math"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Journal is what a run has recorded. The audit never reads its state.
type Journal struct {
	*observed.Observation
	// Calls has all calls of the programs, which an observation has only on request.
	Calls   []observed.Call
	Restart observed.Restart
	// HasGivenRival says that Service.Rivals has made a request of the race.
	HasGivenRival bool
}

// requests returns those that were sent.
func (j Journal) requests() []observed.Step {
	all := slices.Concat(j.Steps, j.Reads)
	if j.Race != nil {
		all = append(all, j.Race.Held, j.Race.Rival)
	}
	return slices.DeleteFunc(all, func(s observed.Step) bool { return !s.IsSent() })
}

func (j Journal) requestsOf(routes ...string) []observed.Step {
	return slices.DeleteFunc(j.requests(), func(s observed.Step) bool { return !slices.Contains(routes, s.Route) })
}

// writesSince includes the changes of files, which have no commit.
func (j Journal) writesSince(at history.Moment) []observed.Call {
	return slices.DeleteFunc(slices.Clone(j.Calls), func(c observed.Call) bool {
		return c.Event < at.Event || (!c.IsDurable && c.OnFile == "")
	})
}

// fewestWrites returns how often a request of a route writes to a source, until the next step.
func (j Journal) fewestWrites(route, source string) int {
	fewest := math.MaxInt
	for _, s := range j.requestsOf(route) {
		writes := count(j.writesSince(s.Released()), writesTo(source))
		isLater := func(next observed.Step) bool { return next.IsSent() && next.Released().Event > s.Released().Event }
		if next := slices.IndexFunc(j.Steps, isLater); next >= 0 {
			writes -= count(j.writesSince(j.Steps[next].Released()), writesTo(source))
		}
		fewest = min(fewest, writes)
	}
	return fewest
}

func writesTo(source string) func(observed.Call) bool {
	return func(c observed.Call) bool { return c.IsDurable && state.IsTarget(source, c.Target) }
}

// count takes a statement for as many writes as it has rows.
func count(calls []observed.Call, selects func(observed.Call) bool) (n int) {
	for _, c := range calls {
		if selects(c) {
			n += max(1, int(c.Rows))
		}
	}
	return n
}
