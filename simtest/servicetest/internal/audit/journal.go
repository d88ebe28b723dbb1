package audit

// The requests and the committed writes of a run.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Journal is what a run has recorded. The audit never reads its state.
type Journal struct {
	*observed.Observation
	// Calls has all calls of the programs, which an observation has only on request.
	Calls []observed.Call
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

// writesOf counts those to a source from a request until the next step. It is 0 for a request that
// was not sent.
func (j Journal) writesOf(place history.Place, source string) int {
	all := j.requests()
	own := slices.IndexFunc(all, func(s observed.Step) bool { return s.Place == place })
	if own < 0 {
		return 0
	}
	from := all[own].Released()
	writes := count(j.writesSince(from), source)
	isLater := func(next observed.Step) bool { return next.IsSent() && next.Released().Event > from.Event }
	if next := slices.IndexFunc(j.Steps, isLater); next >= 0 {
		writes -= count(j.writesSince(j.Steps[next].Released()), source)
	}
	return writes
}

// count returns the durable writes to a source. A statement is as many as it has rows.
func count(calls []observed.Call, source string) (n int) {
	for _, c := range calls {
		if c.IsDurable && state.IsTarget(source, c.Target) {
			n += max(1, int(c.Rows))
		}
	}
	return n
}
