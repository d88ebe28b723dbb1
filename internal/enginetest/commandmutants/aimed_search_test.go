package commandmutants

// A search that is aimed at one surviving mutant. It starts from the runs in which the mutant's
// check is decisive, and varies those in which the mutant has changed most, until an invariant
// fails. The shrunk run is kept, so that the sweep kills the mutant from then on.

import (
	"cmp"
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The search is opt-in: go test ./internal/enginetest/commandmutants -run AimedSearch -aim=.
var (
	aimAt    = flag.String("aim", "", "search for runs that kill the listed mutants whose names match this `pattern`")
	aimSteps = flag.Int("aim-steps", 3_000_000, "how many steps of the simulation a mutant gets; a tenth if it is listed as harmless")
	aimSeed  = flag.Uint64("aim-seed", 1, "the seed of that search")
)

const (
	// killsFolder has the shrunk run for each mutant that only this search has killed.
	killsFolder = "../regressions/kills"
	// randomStarts is how many random runs are probed. They combine features that no load does.
	randomStarts = 3000
	// startsPerMutant bounds the runs that a mutant's search begins with, of each kind.
	startsPerMutant = 25
	// childrenPerParent share the run from which their faults are chosen.
	childrenPerParent = 4
	// otherSeeds is how many further schedules of a killing run the true engine must pass.
	otherSeeds = 20
)

func TestTheAimedSearchKillsNoListedMutant(t *testing.T) {
	if *aimAt == "" {
		t.Skip("needs -aim")
	}
	pattern, err := regexp.Compile(*aimAt)
	if err != nil {
		t.Fatalf("-aim: %v", err)
	}
	harmless := readList(t, survivorsList)
	listed := slices.Concat(harmless, readList(t, notCoveredList))
	starts := startsOf(t, func(m commands.Mutant) bool { return pattern.MatchString(m.String()) && isListed(listed, m) })
	if len(starts) == 0 {
		t.Fatalf("no run has a listed mutant that matches %q", *aimAt)
	}
	for _, m := range slices.SortedFunc(maps.Keys(starts), byMutantName) {
		t.Run(fileNameOf(m), func(t *testing.T) {
			t.Parallel()
			search := &aimedSearch{t: t, mutant: m, random: rand.New(rand.NewPCG(*aimSeed, hashOf(m.String())))}
			steps := *aimSteps
			if isListed(harmless, m) {
				steps /= 10
			}
			searchtest.Require(t, search.rounds(starts[m], steps))
		})
	}
}

func TestTheEnginePassesEachKeptKillOnOtherSchedules(t *testing.T) {
	long.Only(t) // the sweep runs each once
	t.Parallel()
	searchtest.Require(t, otherSchedules(keptKills(t)...))
}

// otherSchedules guards against a false kill. Any mutant shifts the schedule, so a plan that breaks
// the true engine on some schedules seems to kill mutants that have nothing to do with it.
func otherSchedules(cases ...explore.Case) explore.Strategy {
	var trials []explore.Trial
	for _, c := range cases {
		c.Plan.Choices = nil
		for range otherSeeds {
			c.Seed++
			trials = append(trials, explore.Trial{Case: c})
		}
	}
	return explore.Once(trials...)
}

// startsOf probes the sweep and some random runs. Some checks are decisive in none of them, so it
// also keeps runs that only send the mutant's command.
func startsOf(t *testing.T, wanted func(commands.Mutant) bool) map[commands.Mutant][]explore.Case {
	starts := map[commands.Mutant][]explore.Case{}
	known := explore.Once(explore.TrialsOf(knownCases(t)...)...)
	for _, strategy := range []explore.Strategy{sweep.New(*aimSeed).Rounds, known, swarm.Random(*aimSeed, randomStarts).Rounds} {
		var runs []probedRun
		searchtest.Require(t, probing(strategy, wanted, func(round []probedRun) { runs = append(runs, round...) }))
		for _, decisive := range []bool{true, false} {
			for m, found := range runsByMutant(runs, decisive) {
				for _, run := range spread(found, startsPerMutant) {
					starts[m] = append(starts[m], run.Case)
				}
			}
		}
	}
	return starts
}

// An effect says how far a mutant's change has spread in a run. The higher, the closer to harm.
type effect int

const (
	changesNothing effect = iota // although its command is sent
	changesResult                // of a command, and nothing else
	changesWrites
	changesHandlers // which start, or in which order
	effects
)

type aimedSearch struct {
	t      *testing.T
	mutant commands.Mutant
	random *rand.Rand

	pools       [effects][]probedRun
	steps, runs int
}

// rounds is the strategy of the search: the starts, and then the children of one run at a time.
func (a *aimedSearch) rounds(cases []explore.Case, steps int) explore.Strategy {
	rounds := func(yield func([]explore.Trial) bool) {
		if !yield(explore.TrialsOf(cases...)) {
			return
		}
		for a.steps = 0; a.steps < steps && !a.t.Failed(); {
			parent, ok := a.pickParent()
			if !ok {
				a.t.Fatalf("%s\n\thas no run of fewer than %d steps to start from", a.mutant, longestHunt)
			}
			if !yield(explore.TrialsOf(a.childrenOf(parent)...)) {
				return
			}
		}
		a.t.Logf("%s\n\tafter %d runs: it changes only a result in %d, writes in %d, and handlers in %d",
			a.mutant, a.runs, len(a.pools[changesResult]), len(a.pools[changesWrites]), len(a.pools[changesHandlers]))
	}
	return probing(rounds, func(m commands.Mutant) bool { return m == a.mutant }, func(runs []probedRun) {
		_ = slices.ContainsFunc(runs, a.kills) // which fails the test
	})
}

// pickParent gives each effect the same share, so the few runs that are close to harm get most
// variations each. Of two runs it takes the shorter.
func (a *aimedSearch) pickParent() (parent probedRun, ok bool) {
	pools := slices.DeleteFunc(slices.Clone(a.pools[:]), func(pool []probedRun) bool { return len(pool) == 0 })
	if len(pools) == 0 {
		return parent, false
	}
	pool := pools[a.random.IntN(len(pools))]
	pair := []probedRun{pool[a.random.IntN(len(pool))], pool[a.random.IntN(len(pool))]}
	return slices.MinFunc(pair, func(a, b probedRun) int { return a.steps - b.steps }), true
}

// childrenOf varies the parent's run with the mutant, which may reach steps that it alone has.
func (a *aimedSearch) childrenOf(parent probedRun) (children []explore.Case) {
	run := a.simulate(parent.limited(), scenarios.Bug{Decorate: a.mutant.Plant})
	defer run.Journal.Recycle()
	for range childrenPerParent {
		children = append(children, sweep.Vary(a.random, parent.Case, run.Journal, a.mutant.Point))
	}
	return children
}

func (a *aimedSearch) simulate(c explore.Case, bug scenarios.Bug) *scenarios.Run {
	run, err := c.Run(bug)
	if err != nil {
		a.t.Fatal(err)
	}
	a.steps += run.Journal.Steps()
	return run
}

// kills runs a case of the true engine again with the mutant, if that would differ.
func (a *aimedSearch) kills(probed probedRun) bool {
	a.runs++
	a.steps += probed.steps
	isDecisive, isSent := probed.seen[a.mutant]
	if !isSent || probed.steps >= longestHunt {
		return false
	}
	if !isDecisive {
		a.pools[changesNothing] = append(a.pools[changesNothing], probed)
		return false
	}

	mutated := a.simulate(probed.limited(), scenarios.Bug{Decorate: a.mutant.Plant})
	defer mutated.Journal.Recycle()
	if violation, ok := killingViolation(a.mutant, mutated.Journal); ok {
		a.report(probed.limited(), violation)
		return true
	}
	healthy := a.simulate(probed.Case, scenarios.Bug{})
	defer healthy.Journal.Recycle()
	reached := effectOf(healthy.Journal, mutated.Journal)
	a.pools[reached] = append(a.pools[reached], probed)
	return false
}

func effectOf(healthy, mutated *journal.Journal) effect {
	switch {
	case !slices.Equal(handlersIn(healthy), handlersIn(mutated)):
		return changesHandlers
	case !slices.Equal(writesIn(healthy), writesIn(mutated)):
		return changesWrites
	case !slices.Equal(repliesIn(healthy), repliesIn(mutated)):
		return changesResult
	}
	return changesNothing
}

// repliesIn lists what the database has answered, as far as a journal has that.
func repliesIn(j *journal.Journal) (replies []journal.Reply) {
	for i := range j.Events {
		if j.Events[i].Kind == journal.Applied {
			replies = append(replies, *j.Events[i].Data.(*journal.Reply))
		}
	}
	return replies
}

// handlersIn lists the handlers that start. It numbers the events, since their IDs are random.
func handlersIn(j *journal.Journal) (starts []string) {
	numbers := map[string]int{}
	for i := range j.Events {
		event := &j.Events[i]
		if write, ok := event.Data.(*journal.Write); ok && strings.HasSuffix(write.Collection, ".events") {
			numbers[write.Key] = cmp.Or(numbers[write.Key], len(numbers)+1)
		}
		if event.Kind == journal.HandlerStarted {
			started := event.Data.(*journal.Attempt)
			starts = append(starts, fmt.Sprint(started.Group, numbers[started.Event], started.Number))
		}
	}
	return starts
}

func writesIn(j *journal.Journal) (points []string) {
	for i := range j.Events {
		if j.Events[i].Kind == journal.Wrote {
			points = append(points, j.Events[i].Data.(*journal.Write).Point)
		}
	}
	return points
}

func (a *aimedSearch) shrink(c explore.Case, bug scenarios.Bug, violation properties.Violation) explore.Case {
	failure := explore.Failure{
		Subject: explore.Load{Workload: c.Workload, Bug: bug}, Outcome: explore.Judge(a.simulate(c, bug)), Violation: violation,
	}
	smallest := failure.Shrink().Outcome.Run
	return explore.Case{Workload: smallest.Workload, Plan: smallest.Plan, Seed: smallest.Seed}
}

// report keeps the run with -update, and otherwise prints it.
func (a *aimedSearch) report(c explore.Case, violation properties.Violation) {
	// Shrinking can end at a run that is too short for the true engine as well.
	smallest := a.shrink(c, scenarios.Bug{Decorate: a.mutant.Plant}, violation)
	if len(properties.Violations(a.simulate(smallest, scenarios.Bug{}).Journal)) == 0 {
		c = smallest
	}
	searchtest.Require(a.t, otherSchedules(c))
	text := fmt.Sprintf("%s# kills %s\n", savedRun(a.t, c), a.mutant)
	a.t.Errorf("%s\n\tis listed, but run %d kills it: %s\nremove it from its list; -update keeps this run in %s:\n%s",
		a.mutant, a.runs, violation, killsFolder, text)
	if !*golden.Update {
		return
	}
	if err := os.WriteFile(filepath.Join(killsFolder, fileNameOf(a.mutant)+".txt"), []byte(text), 0o644); err != nil {
		a.t.Error(err)
	}
}

func savedRun(t *testing.T, c explore.Case) string {
	var text strings.Builder
	saved := savedrun.File{Workload: c.Workload, Plan: c.Plan, Seed: c.Seed}
	if err := saved.Write(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func fileNameOf(m commands.Mutant) string {
	return fmt.Sprintf("%s-%08x", m.Point, uint32(hashOf(m.String())))
}

func hashOf(text string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(text))
	return hash.Sum64()
}
