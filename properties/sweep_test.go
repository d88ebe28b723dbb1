package properties_test

import (
	"errors"
	"flag"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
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
	onlyInWholeSearch(t)
	mutants := newLedger(t)
	mutants.closed = !huntsMutants()

	if !mutants.closed {
		// Small rounds settle most mutants early, which spares the probes of all later runs.
		for cases := range slices.Chunk(knownCases(t), 8) {
			r := newRound(cases, mutants.wanted())
			r.finish(t, r.runAll())
			mutants.hunt(t, r.probed)
		}

	}
	runs := 0
	s := sweep.New(*sweepSeed)
	for len(s.Cases()) > 0 {
		r := newRound(s.Cases(), mutants.wanted())
		r.finish(t, s.Round(r.run))
		mutants.hunt(t, r.probed)
		runs += len(r.probed)
	}
	t.Logf("the sweep has %d runs", runs)
	checkReach(t, s)
	checkCrossings(t, s)
	if *renew && *sweepSeed == sweep.Usual {
		renewQuickSet(t, s)
	}
	if mutants.closed {
		t.Log("no mutant was hunted: that takes LONG_TESTS=all, and the default seed")
		return
	}
	mutants.judge(t)
	if *golden.Update {
		mutants.writeHints(t)
	}
}

// A round is a list of cases that run concurrently, each with a probe if mutants are hunted.
type round struct {
	wanted   func(commands.Mutant) bool // nil if none is
	watcher  scenarios.Bug              // of a round without probes
	probed   []probedRun
	failures [][]explore.Failure
}

func newRound(cases []explore.Case, wanted func(commands.Mutant) bool) *round {
	r := &round{wanted: wanted, failures: make([][]explore.Failure, len(cases))}
	for _, c := range cases {
		r.probed = append(r.probed, probedRun{Case: c})
	}
	return r
}

// runAll runs the cases of a round that belongs to no sweep.
func (r *round) runAll() error {
	return explore.Each(len(r.probed), func(i int) error {
		j, err := r.run(i)
		if err == nil {
			j.Recycle()
		}
		return err
	})
}

func (r *round) run(i int) (*journal.Journal, error) {
	c := &r.probed[i]
	probe := commands.NewProbe(r.wanted)
	watcher := r.watcher
	if r.wanted != nil {
		watcher = scenarios.Bug{Decorate: probe.Wrap, Arriving: probe.Arriving}
	}
	run, err := runToFirstViolation(c.Case, watcher)
	if err != nil {
		return nil, err
	}
	c.seen = probe.Seen
	j := run.Journal
	c.steps = j.Steps()
	c.took = j.Events[len(j.Events)-1].Time

	outcome := explore.Judge(run)
	for _, violation := range outcome.Violations {
		failure := explore.Failure{Subject: explore.Load{Workload: run.Workload}, Outcome: outcome, Violation: violation}
		r.failures[i] = append(r.failures[i], failure)
	}
	if len(outcome.Violations) > 0 {
		return nil, errViolated
	}
	return j, nil
}

// errViolated ends a round at its first failure, since a broken engine makes every run last long.
var errViolated = errors.New("a run has violated an invariant")

// finish ends the test if a case has violated an invariant.
func (r *round) finish(t *testing.T, err error) {
	if err != nil && !errors.Is(err, errViolated) {
		t.Fatal(err)
	}
	for _, smallest := range explore.ShrinkEach(slices.Concat(r.failures...)) {
		t.Error(report(smallest.Outcome.Run, smallest.Violation))
	}
	if t.Failed() {
		t.FailNow()
	}
}
