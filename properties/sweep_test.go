package properties_test

import (
	"flag"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// sweepSeed is opt-in: go test ./properties -run TheSweep -sweep-seed 2
var sweepSeed = flag.Uint64("sweep-seed", sweep.Usual, "the seed of the sweep; mutants are judged only at the default")

// huntsMutants reports whether the sweep checks itself. That finds no bug of the engine, so it is
// left to .ci/long, unless a flag needs it.
func huntsMutants() bool {
	return *sweepSeed == sweep.Usual && (long.Asked() || *huntListed || *golden.Update)
}

// TestTheSweepKeepsEveryInvariant checks the engine. With LONG_TESTS=all it also checks itself:
// the same runs must kill the mutants of the engine's commands.
func TestTheSweepKeepsEveryInvariant(t *testing.T) {
	searchtest.OnlyInWhole(t)
	mutants := newLedger(t)
	s := sweep.New(*sweepSeed)
	strategy := explore.Strategy(s.Rounds)
	if huntsMutants() {
		hunt := func(runs []probedRun) { mutants.hunt(t, runs) }
		// Small rounds settle most mutants early, which spares the probes of all later runs.
		searchtest.Require(t, probing(slices.Chunk(explore.TrialsOf(knownCases(t)...), 8), mutants.isOpen, hunt))
		strategy = probing(strategy, mutants.isOpen, hunt)
	}
	t.Logf("the sweep has %d runs", searchtest.Require(t, strategy).Runs)
	checkReach(t, s)
	checkCrossings(t, s)
	if *renew && *sweepSeed == sweep.Usual {
		renewQuickSet(t, s)
	}
	if !huntsMutants() {
		t.Log("no mutant was hunted: that takes LONG_TESTS=all, and the default seed")
		return
	}
	mutants.judge(t)
	if *golden.Update {
		mutants.writeHints(t)
	}
}

// probing returns the strategy with a probe in each run, which looks out for the wanted mutants.
// It passes the runs of each round to found.
func probing(strategy explore.Strategy, wanted func(commands.Mutant) bool, found func([]probedRun)) explore.Strategy {
	return func(yield func([]explore.Trial) bool) {
		for round := range strategy {
			runs, probes := make([]probedRun, len(round)), make([]*commands.Probe, len(round))
			for i := range round {
				probes[i] = commands.NewProbe(wanted)
				round[i].Bug = &scenarios.Bug{Decorate: probes[i].Wrap, Arriving: probes[i].Arriving}
			}
			if !yield(explore.Watching(round, func(i int, o *explore.Outcome) {
				events := o.Journal.Events
				runs[i] = probedRun{round[i].Case, o.Journal.Steps(), events[len(events)-1].Time, probes[i].Seen}
			})) {
				return
			}
			found(runs)
		}
	}
}
