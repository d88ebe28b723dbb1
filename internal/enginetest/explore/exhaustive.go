package explore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Enumeration is the result of Exhaustive.
type Enumeration struct {
	Windows   int            // crash windows that the bases reach
	Runs      int            // in which all crashes fired
	Same      int            // crashes, or chains of them, skipped as equivalent to one that ran
	Steps     int            // of the scheduler, over all runs, as if none had been pruned
	Visited   map[string]int // runs and skipped equivalents, by Chain
	Unstruck  []string       // crashes that were not triggered
	Failures  []Failure
	Undecided int // deliveries whose history could not be decided
	Exercised Exercised
	Complete  bool  // false when a limit cut it short
	Units     Units // of a shard
}

// Chain names a sequence of crashes by their cells.
func Chain(cells ...Cell) string {
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = cell.Point + " " + string(cell.Position)
	}
	return strings.Join(names, ", then ")
}

// Singles returns how many declared cells were visited by a single crash.
func (e *Enumeration) Singles() int { return len(Cells()) - len(e.Unvisited()) }

// Chains returns how many distinct chains of the given length were visited.
func (e *Enumeration) Chains(length int) (count int) {
	for chain := range e.Visited {
		if strings.Count(chain, ", then ") == length-1 {
			count++
		}
	}
	return count
}

// Unvisited lists the declared cells at which no crash fired.
func (e *Enumeration) Unvisited() (cells []Cell) {
	for _, cell := range Cells() {
		if e.Visited[Chain(cell)] == 0 {
			cells = append(cells, cell)
		}
	}
	slices.SortFunc(cells, func(a, b Cell) int { return cmp.Or(cmp.Compare(a.Point, b.Point), cmp.Compare(a.Position, b.Position)) })
	return cells
}

// Exhaustive injects a crash at every window of its bases.
type Exhaustive struct {
	Bases []Base
	Seed  uint64
	Bug   scenarios.Bug
	// Depth is the maximum number of crashes in a run. Default 1. A single crash is injected at
	// every window of every base, including each occurrence of a point. A longer chain of cells is
	// injected once, at the first windows where it is possible.
	Depth int
	// Occurrences limits the windows per cell in every base but the first. Default 0: no limit.
	Occurrences int
	// Wanted, if set, selects the windows to crash in. The default is all.
	Wanted func(Window) bool
	Shard  Shard
	Found  Units // see Places.Found
	Limits Limits
	// Observe, if set, is called with every run in which all crashes fired, one at a time and in no
	// particular order.
	Observe func(*Outcome)
}

// Run runs the search. It returns an error if a base's plan is invalid.
func (x Exhaustive) Run() (*Enumeration, error) {
	c := &crashSearch{
		Exhaustive: x, tally: newTally(x.Limits), units: newUnitRunner(x.Shard, x.Found, x.Bug),
		all: &Unit{Visited: map[string]int{}}, points: map[string]int{},
	}
	c.tally.observe = x.Observe
	var err error
	for _, base := range x.Bases {
		if err = c.explore(base); err != nil {
			break
		}
	}
	e := &Enumeration{
		Windows: c.windows, Runs: c.all.Runs, Same: c.all.Same, Steps: c.all.Steps, Visited: c.all.Visited, Unstruck: c.all.Unstruck,
		Failures: c.all.failures, Undecided: c.all.Undecided, Exercised: c.all.Exercised, Units: c.units.export(),
	}
	e.Complete, err = search.Completed(err)
	return e, err
}

// crashSearch is the state of a running Exhaustive.
type crashSearch struct {
	Exhaustive
	tally   *tally
	units   *unitRunner
	windows int
	all     *Unit          // the merged results of earlier bases
	points  map[string]int // numbered in the order in which the bases reach them
}

// explore crashes a base at every window. Each first crash, with the chains that follow it, is a
// unit, and the units of a base run in parallel. Units that start at the same point belong to one
// shard across all bases, because each skips the chains that earlier bases visited, and because
// many of them reach the same states.
func (c *crashSearch) explore(base Base) error {
	baseline, err := base.Subject(c.Bug).Run(base.Plan, c.Seed)
	if err != nil {
		return err
	}
	windows := c.selectWindows(base, baseline.Journal)
	c.windows += len(windows)
	for _, window := range windows {
		if _, known := c.points[window.Point]; !known {
			c.points[window.Point] = len(c.points)
		}
	}
	depths, pruner := c.depths(windows, c.dedupFor(base, baseline.Journal)), newStatePruner()
	results, err := c.units.each(len(windows), func(i int) int { return c.points[windows[i].Point] }, func(i int, unit *Unit) error {
		unit.Visited = map[string]int{}
		if depths[i] == 0 {
			unit.Visited[Chain(windows[i].Cell())], unit.Same = 1, 1
			return nil
		}
		walk := &walk{c.Exhaustive, base, c.all.Visited, unit, c.tally, pruner}
		return walk.crash(nil, windows[i], depths[i])
	})
	if err == nil {
		err = Each(len(results), func(i int) error { return pruner.fillIn(results[i], base, c.Exhaustive) })
	}
	c.all.merge(results)
	return err
}

// depths returns the length of the chains to start at each window, or 0 if its crash is equivalent
// to an earlier one.
func (x Exhaustive) depths(windows []Window, crashes *crashDedup) []int {
	first := search.FirstOfEachCell(windows, -1)
	depths := make([]int, len(windows))
	for i, window := range windows {
		switch duplicate := crashes.isDuplicate(window); {
		case x.Depth > 1 && slices.Contains(first, window):
			depths[i] = x.Depth
		case !duplicate:
			depths[i] = 1
		}
	}
	return depths
}

func (x Exhaustive) selectWindows(base Base, j *journal.Journal) []Window {
	seen := map[Cell]int{}
	return slices.DeleteFunc(Windows(j), func(w Window) bool {
		if seen[w.Cell()]++; x.Occurrences > 0 && base.Started && seen[w.Cell()] > x.Occurrences {
			return true
		}
		return x.Wanted != nil && !x.Wanted(w) || base.Started && strings.HasPrefix(w.Point, "startup.")
	})
}

// walk explores the chains that start with one crash.
type walk struct {
	Exhaustive
	base   Base
	before map[string]int // chains that earlier bases visited; read-only
	unit   *Unit
	tally  *tally
	pruner *statePruner
}

// crash runs the base with the earlier crashes and one more, and recurses until depth is used up.
func (w *walk) crash(before []Window, last Window, depth int) error {
	windows := append(slices.Clone(before), last)
	plan := w.base.Plan
	plan.Faults = nil
	chain := make([]Cell, len(windows))
	for i, window := range windows {
		plan.Faults = append(plan.Faults, window.Crash())
		chain[i] = window.Cell()
	}
	// The base's faults come last, in case one has the same injection point.
	plan.Faults = append(plan.Faults, w.base.Plan.Faults...)
	subject := w.base.Subject(w.Bug)
	outcome, ended, err := w.run(subject, plan, depth == 1)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(windows, func(window Window) bool { return slices.Contains(outcome.Unstruck, window.Crash()) }); i >= 0 {
		w.unit.Unstruck = append(w.unit.Unstruck, fmt.Sprintf("%s: %s", w.base.Name, windows[i].Crash()))
		w.unit.failures = append(w.unit.failures, failuresOf(w.base.Name, subject, outcome)...)
		return nil
	}
	w.unit.Visited[Chain(chain...)]++
	w.unit.add(outcome, failuresOf(w.base.Name, subject, outcome))
	if ended != nil {
		ended.failureIndex = len(w.unit.failures)
		w.unit.pruned = append(w.unit.pruned, *ended)
	}
	if depth == 1 {
		return w.tally.addLast(outcome)
	}
	if err := w.tally.add(outcome); err != nil {
		return err
	}
	lastFault, crashes := search.LastFaultStep(outcome.Journal.Core()), w.dedupFor(w.base, outcome.Journal)
	for _, next := range search.FirstOfEachCell(w.selectWindows(w.base, outcome.Journal), lastFault) {
		longer := Chain(append(slices.Clone(chain), next.Cell())...)
		if w.before[longer] > 0 {
			continue
		}
		if duplicate := crashes.isDuplicate(next); duplicate && depth == 2 {
			w.unit.Visited[longer]++
			w.unit.Same++
			continue
		}
		if err := w.crash(windows, next, depth-1); err != nil {
			return err
		}
	}
	return nil
}

// run runs a plan. It may prune the last run of a chain at a state that another run has reached.
func (w *walk) run(subject Subject, plan faults.Plan, last bool) (*Outcome, *prunedRun, error) {
	if last && w.canPrune(subject) {
		return w.pruner.run(subject.(Load), plan, w.Seed)
	}
	outcome, err := subject.Run(plan, w.Seed)
	return outcome, nil, err
}

// dedupFor returns the filter for equivalent crashes of a run.
func (x Exhaustive) dedupFor(base Base, j *journal.Journal) *crashDedup {
	if !x.canPrune(base.Subject(x.Bug)) || x.Limits.Observe != nil { // a report shows an example of every crash
		return &crashDedup{}
	}
	return &crashDedup{crashClasses(j, base.Plan.Faults), map[crashClass]bool{}}
}

// canPrune reports whether equivalent runs may be skipped or cut short. An observer needs whole
// runs, and a bug that decorates commands may have state that the digest misses.
func (x Exhaustive) canPrune(subject Subject) bool {
	_, is := subject.(Load)
	return is && x.Observe == nil && x.Bug.Decorate == nil
}
