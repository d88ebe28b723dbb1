package commandmutants

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestMain(m *testing.M) { searchtest.Main(m, func() bool { return *huntListed }) }

// drawnRuns is how many runs of the generator come before the sweep.
const drawnRuns = 300

// The generator goes first, so that the log says how many mutants it kills alone.
func TestTheSearchesKillTheMutantsOfTheCommands(t *testing.T) {
	searchtest.OnlyInWhole(t)
	mutants := newLedger(t)
	probe := func(strategy explore.Strategy, found func([]probedRun)) {
		searchtest.Require(t, probing(strategy, mutants.isOpen, func(runs []probedRun) {
			mutants.note(runs)
			found(runs)
		}))
	}
	var drawn []probedRun
	probe(swarm.Random(1, drawnRuns).Rounds, func(runs []probedRun) { drawn = append(drawn, runs...) })
	mutants.hunt(t, drawn, triesOfDrawn)
	t.Logf("%d runs of the generator kill %d mutants", drawnRuns, mutants.killed())

	hunt := func(runs []probedRun) { mutants.hunt(t, runs, triesPerRound) }
	// Small rounds settle most mutants early, which spares the probes of all later runs.
	probe(slices.Chunk(explore.TrialsOf(knownCases(t)...), 8), hunt)
	t.Logf("with the kept runs, %d are killed", mutants.killed())
	s := sweep.New(sweep.Usual)
	probe(s.Rounds, hunt)
	checkReach(t, s)
	checkCrossings(t, s)
	mutants.judge(t)
}

func (l *ledger) killed() (count int) {
	for _, e := range l.entries {
		if e.killedBy != "" {
			count++
		}
	}
	return count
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
