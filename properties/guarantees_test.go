package properties_test

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The three guarantees, as properties. Each test draws whole runs from the generator in package
// swarm, with an aim that puts its guarantee at stake. The real engine runs them in virtual time,
// and every invariant judges each run. rapid's flags work: -rapid.checks=10000 draws more runs, and
// -rapid.seed=0 new ones.

// However workers race or die, there is one record of each delivery and attempt, and whatever a
// crash leaves half done is repaired in time. That is I2, in internal/invariant/convergence.go.
func TestConvergence(t *testing.T) {
	check(t, swarm.Convergence, "I2", "a worker finished what a dead one had left", func(run *scenarios.Run) bool {
		return recovers(run, "first-attempt", "end-after-success", "next-attempt")
	})
}

// Once another worker has ended an expired attempt, the late result of the first is refused. That
// is I3, in internal/invariant/fencing.go.
func TestFencing(t *testing.T) {
	check(t, swarm.Fencing, "I3", "a stale result was refused", func(run *scenarios.Run) bool { return run.Reported("fenced out") })
}

// A failed or lost attempt is followed by one more, never by none or two, until the retries run
// out. That is I6, in internal/invariant/next_attempt.go.
func TestExactlyOneNextAttempt(t *testing.T) {
	check(t, swarm.NextAttempt, "I6", "a worker created the attempt after a dead one's", func(run *scenarios.Run) bool {
		return recovers(run, "next-attempt", "reap")
	})
}

// recovers reports whether the run takes one of the named explore.Branches.
func recovers(run *scenarios.Run, branches ...string) bool {
	covered := explore.NewCovered()
	covered.Add(run.Journal)
	return slices.ContainsFunc(branches, func(name string) bool { return covered.Branches[name] > 0 })
}
