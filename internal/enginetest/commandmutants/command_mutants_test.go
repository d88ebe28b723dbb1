package commandmutants

// Which of the mutants of the engine's commands the searches kill.

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/regressions"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// huntListed is opt-in: go test ./internal/enginetest/commandmutants -hunt-listed
var huntListed = flag.Bool("hunt-listed", false, "also try to kill the mutants that are listed, to find stale entries")

const survivorsFile = "testdata/survivors.txt"

// The sections of that file.
const (
	survivorsList     = "[harmless]"
	neverDecisiveList = "[never decisive]"
	notCoveredList    = "[not covered]"
)

// notCovered is the length of notCoveredList. It may only fall.
const notCovered = 35

func TestTheMutantsThatAreNotCoveredOnlyBecomeFewer(t *testing.T) {
	if got := len(readList(t, notCoveredList)); got != notCovered {
		t.Errorf("%s lists %d mutants, want %d: kill a new one instead of listing it, and lower the count after a kill",
			notCoveredList, got, notCovered)
	}
}

// ledger has what is known of each mutant. It changes only between rounds, so no verdict depends on
// the order in which concurrent runs end.
type ledger struct {
	survivors, neverDecisive []mutation.Equivalent
	entries                  map[commands.Mutant]*entry
}

type entry struct {
	maySurvive, mayNotDecide bool   // by the lists
	decisive                 int    // in how many runs
	killedBy, violation      string // the invariant, and what it has seen
}

func newLedger(t *testing.T) *ledger {
	return &ledger{
		survivors:     slices.Concat(readList(t, survivorsList), readList(t, notCoveredList)),
		neverDecisive: readList(t, neverDecisiveList),
		entries:       map[commands.Mutant]*entry{},
	}
}

func readList(t *testing.T, section string) []mutation.Equivalent {
	text, err := os.ReadFile(survivorsFile)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n"+section+"\n")
	rest, _, _ = strings.Cut(rest, "\n[")
	list, err := mutation.ParseEquivalents(rest)
	if err != nil {
		t.Fatalf("%s: %s: %v", survivorsFile, section, err)
	}
	return list
}

func isListed(list []mutation.Equivalent, m commands.Mutant) bool {
	return slices.ContainsFunc(list, func(e mutation.Equivalent) bool { return e.Matches(m.String()) })
}

// isOpen reports whether further runs should look out for the mutant.
func (l *ledger) isOpen(m commands.Mutant) bool {
	e := l.entries[m]
	switch {
	case e == nil:
		return true
	case e.killedBy != "":
		return false
	case *huntListed:
		return true
	case e.mayNotDecide:
		return false
	case e.maySurvive:
		return m.OfWrite && e.decisive == 0
	}
	return true
}

// probedRun is a run of the unchanged engine.
type probedRun struct {
	explore.Case
	steps int
	took  time.Duration // in virtual time
	seen  map[commands.Mutant]bool
}

// limited returns the case with an end, since a mutant that loses an event would run for hours.
func (r probedRun) limited() explore.Case {
	if limit := r.took + 5*time.Minute; r.Workload.CloseAt == 0 || limit < r.Workload.CloseAt {
		r.Workload.CloseAt = limit
	}
	return r.Case
}

// note records what the probes of a round have seen.
func (l *ledger) note(runs []probedRun) {
	for _, run := range runs {
		for m, decisive := range run.seen {
			if l.entries[m] == nil {
				l.entries[m] = &entry{
					maySurvive: isListed(l.survivors, m), mayNotDecide: isListed(l.neverDecisive, m),
				}
			}
			if decisive {
				l.entries[m].decisive++
			}
		}
	}
}

// hunt runs each open mutant on up to twice that many of the cases that it would change.
func (l *ledger) hunt(t *testing.T, runs []probedRun, tries int) {
	changes := runsByMutant(runs, true)
	open := slices.DeleteFunc(slices.Collect(maps.Keys(changes)), func(m commands.Mutant) bool { return !l.isOpen(m) })
	err := explore.Each(len(open), func(i int) error {
		m := open[i]
		e := l.entries[m]
		return e.try(m, mostPromising(m, changes[m], tries))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// runsByMutant lists the runs that each mutant would change, or else those that send its command in
// vain. It leaves out the runs that are too long.
func runsByMutant(runs []probedRun, wouldChange bool) map[commands.Mutant][]probedRun {
	changes := map[commands.Mutant][]probedRun{}
	for _, run := range runs {
		for m, decisive := range run.seen {
			if decisive == wouldChange && run.steps < longestHunt {
				changes[m] = append(changes[m], run)
			}
		}
	}
	return changes
}

// These bound what a surviving mutant costs. Some change thousands of runs.
const (
	triesPerRound = 40
	triesOfDrawn  = 10     // in all: a drawn run is long, and changed by most mutants
	longestHunt   = 20_000 // steps of a run
)

// mostPromising returns first some runs with a fault at the mutant's step, and then some others.
func mostPromising(m commands.Mutant, runs []probedRun, tries int) []probedRun {
	var aimed, others []probedRun
	for _, run := range runs {
		if slices.ContainsFunc(run.Plan.Faults, func(f faults.Fault) bool { return f.Point == string(m.Point) }) {
			aimed = append(aimed, run)
		} else {
			others = append(others, run)
		}
	}
	return append(spread(aimed, tries), spread(others, tries)...)
}

// spread takes up to n runs at even distances, since neighbours are alike. The shortest come first.
func spread(cases []probedRun, n int) (taken []probedRun) {
	n = min(n, len(cases))
	for i := range n {
		taken = append(taken, cases[i*len(cases)/n])
	}
	slices.SortStableFunc(taken, func(a, b probedRun) int { return a.steps - b.steps })
	return taken
}

// try runs the mutant on the cases, until it has violated an invariant.
func (e *entry) try(m commands.Mutant, cases []probedRun) error {
	if e.killedBy != "" {
		return nil
	}
	for _, c := range cases {
		run, err := c.limited().Run(scenarios.Bug{Decorate: m.Plant})
		if err != nil {
			return err
		}
		violation, ok := killingViolation(m, run.Journal)
		run.Journal.Recycle()
		if ok {
			e.killedBy = violation.Property
			e.violation = violation.String()
			return nil
		}
	}
	return nil
}

// killingViolation leaves out what only a mutant's fake reply has caused.
func killingViolation(m commands.Mutant, j *journal.Journal) (properties.Violation, bool) {
	for _, v := range properties.Violations(j) {
		if checksReplies := strings.HasPrefix(v.Property, "I15 "); !checksReplies || !m.FakesReply() {
			return v, true
		}
	}
	return properties.Violation{}, false
}

func byMutantName(a, b commands.Mutant) int { return strings.Compare(a.String(), b.String()) }

// judge requires that each mutant is killed, or listed as what it is.
func (l *ledger) judge(t *testing.T) {
	all := slices.SortedFunc(maps.Keys(l.entries), byMutantName)
	var kills []string
	for _, m := range all {
		if problem := l.entries[m].problem(m); problem != "" {
			t.Errorf("%s\n\t%s", m, problem)
		}
		if by := l.entries[m].killedBy; by != "" {
			kills = append(kills, fmt.Sprintf("%s kills %s", by, m))
		}
	}
	if testing.Verbose() { // otherwise they would bury a failure
		t.Logf("invariants kill %d of %d mutants:\n%s", len(kills), len(all), strings.Join(kills, "\n"))
	}

	for _, listed := range slices.Concat(l.survivors, l.neverDecisive) {
		if !slices.ContainsFunc(all, func(m commands.Mutant) bool { return listed.Matches(m.String()) }) {
			t.Errorf("%s\n\tis listed, but no run has such a mutant: rename it if its filter has changed, or remove it", listed.Name)
		}
	}
	for _, name := range mutantsOfWrites(t) {
		if !slices.ContainsFunc(all, func(m commands.Mutant) bool { return m.String() == name }) {
			t.Errorf("%s\n\tbelongs to a write that no run sends: add its feature to internal/enginetest/swarm", name)
		}
	}
}

func (e *entry) problem(m commands.Mutant) string {
	switch {
	case e.killedBy != "" && (e.maySurvive || e.mayNotDecide):
		return "is listed, but violates " + e.violation
	case e.decisive > 0 && e.mayNotDecide:
		return "is listed in " + neverDecisiveList + ", but is decisive"
	case e.killedBy != "" || e.mayNotDecide:
		return ""
	case m.OfWrite && e.decisive == 0:
		return "is never decisive: add a dimension to internal/enginetest/swarm, or give the reason in " + neverDecisiveList
	case !e.maySurvive:
		return fmt.Sprintf("survives, and changes %d runs: list it in %s, and aim the search at it with -aim; if it cannot "+
			"lose, repeat or reorder an event, say why in %s", e.decisive, notCoveredList, survivorsList)
	}
	return ""
}

// mutantsOfWrites names those of every write that package lifecycle can build. A test of that
// package generates the file, so a write cannot escape by never being sent.
func mutantsOfWrites(t *testing.T) []string {
	text, err := os.ReadFile("../../../engine/internal/lifecycle/testdata/mutants.golden")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// racesOf is how many schedules a kept kill with a random schedule gets, in case it needs a race.
const racesOf = 40

// knownCases are the runs that have exposed a bug, planted or real.
func knownCases(t *testing.T) []explore.Case {
	cases, err := trials.Known()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range keptKills(t) {
		for seed := uint64(1); c.Plan.Schedule == faults.Seeded && seed < racesOf; seed++ {
			c.Seed++
			cases = append(cases, c)
		}
	}
	return cases
}

func keptKills(t *testing.T) []explore.Case {
	cases, err := trials.Kept(regressions.Kills)
	if err != nil {
		t.Fatal(err)
	}
	return cases
}
