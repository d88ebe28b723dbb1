package explore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Enumeration is what came of crashing everywhere.
type Enumeration struct {
	Windows   int            // places that the bases come to
	Runs      int            // in which all crashes struck
	Same      int            // crashes, or chains of them, that are the same as one that was run
	Steps     int            // of the scheduler, over all runs, as if each had gone on to its end
	Visited   map[string]int // a chain of cells, as Chain writes it → runs, and what is the same
	Unstruck  []string       // crashes that did not find their place again
	Failures  []Failure
	Undecided int   // deliveries whose history could not be decided
	Complete  bool  // false when a limit cut it short
	Units     Units // of a shard
}

// Chain is cells in the order in which crashes strike at them.
func Chain(cells ...Cell) string {
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = cell.Point + " " + string(cell.Position)
	}
	return strings.Join(names, ", then ")
}

// Singles is how many declared cells were visited by a crash alone.
func (e *Enumeration) Singles() int { return len(Cells()) - len(e.Unvisited()) }

// Chains is how many different chains of cells were visited, of a length.
func (e *Enumeration) Chains(length int) (count int) {
	for chain := range e.Visited {
		if strings.Count(chain, ", then ") == length-1 {
			count++
		}
	}
	return count
}

// Unvisited lists the declared cells at which no crash struck.
func (e *Enumeration) Unvisited() (cells []Cell) {
	for _, cell := range Cells() {
		if e.Visited[Chain(cell)] == 0 {
			cells = append(cells, cell)
		}
	}
	slices.SortFunc(cells, func(a, b Cell) int { return cmp.Or(cmp.Compare(a.Point, b.Point), cmp.Compare(a.Position, b.Position)) })
	return cells
}

// Exhaustive crashes processes everywhere.
type Exhaustive struct {
	Bases []Base
	Seed  uint64
	Bug   scenarios.Bug
	// Depth is how many crashes there are in a run, at most. Default 1. A crash alone is put at
	// every place of every base, each occurrence of a point being a place of its own. A second
	// crash is put, for each pair of cells that can follow each other, at the first place where it
	// can; and so on.
	Depth int
	// Occurrences is how many places of a point and position are taken of each base but the first;
	// of that, all are. Default 0: all of every base.
	Occurrences int
	// Wanted, if set, says at which places to crash. By default: all.
	Wanted func(Window) bool
	Shard  Shard
	Found  Units // by all shards: see Places
	Limits Limits
	// Observe, if set, is shown every run in which all crashes struck, one at a time and in no
	// order.
	Observe func(*Outcome)
}

// Run explores. The error says that a base's plan cannot be.
func (x Exhaustive) Run() (*Enumeration, error) {
	c := &crashing{
		Exhaustive: x, tally: newTally(x.Limits), units: newDivision(x.Shard, x.Found, x.Bug),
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
		Failures: c.all.failures, Undecided: c.all.Undecided, Units: c.units.written(),
	}
	e.Complete, err = search.Completed(err)
	return e, err
}

// crashing is a search on its way.
type crashing struct {
	Exhaustive
	tally   *tally
	units   *division
	windows int
	all     *Unit          // what the bases before have come to
	points  map[string]int // numbers, in the order in which the bases come there
}

// explore crashes the processes of a base everywhere. What one first crash leads to is a unit, and
// units of a base run beside each other. Those that begin at the same point belong to one machine,
// for all bases: each passes over the chains that units of earlier bases have visited. Besides,
// many of them lead to the same futures.
func (c *crashing) explore(base Base) error {
	whole, err := base.Subject(c.Bug).Run(base.Plan, c.Seed, nil)
	if err != nil {
		return err
	}
	windows := c.wanted(base, whole.Journal)
	c.windows += len(windows)
	for _, window := range windows {
		if _, known := c.points[window.Point]; !known {
			c.points[window.Point] = len(c.points)
		}
	}
	depths, futures := c.depths(windows, c.once(base, whole.Journal)), newFutures()
	made, err := c.units.each(len(windows), func(i int) int { return c.points[windows[i].Point] }, func(i int, unit *Unit) error {
		unit.Visited = map[string]int{}
		if depths[i] == 0 {
			unit.Visited[Chain(windows[i].Cell())], unit.Same = 1, 1
			return nil
		}
		walk := &walk{c.Exhaustive, base, c.all.Visited, map[string]bool{}, unit, c.tally, futures}
		return walk.crash(nil, windows[i], depths[i])
	})
	if err == nil {
		err = Each(len(made), func(i int) error { return futures.settle(made[i], base, c.Exhaustive) })
	}
	c.all.merge(made)
	return err
}

// depths says how many crashes there are from each window on: none where another comes to the same.
func (x Exhaustive) depths(windows []Window, crashes *once) []int {
	first := map[Cell]bool{}
	depths := make([]int, len(windows))
	for i, window := range windows {
		switch again, leads := crashes.again(window), !first[window.Cell()]; {
		case leads && x.Depth > 1: // from a cell's first window, longer chains go on
			depths[i] = x.Depth
		case !again:
			depths[i] = 1
		}
		first[window.Cell()] = true
	}
	return depths
}

func (x Exhaustive) wanted(base Base, j *journal.Journal) []Window {
	seen := map[Cell]int{}
	return slices.DeleteFunc(Windows(j), func(w Window) bool {
		if seen[w.Cell()]++; x.Occurrences > 0 && base.Started && seen[w.Cell()] > x.Occurrences {
			return true
		}
		return x.Wanted != nil && !x.Wanted(w) || base.Started && strings.HasPrefix(w.Point, "startup.")
	})
}

// walk goes on from one first crash.
type walk struct {
	Exhaustive
	base    Base
	before  map[string]int  // chains that earlier bases have visited; only read
	visited map[string]bool // chains of this unit
	unit    *Unit
	tally   *tally
	futures *futures
}

// crash runs the base with the crashes before and one more, and goes on from there while depth
// lasts.
func (w *walk) crash(before []Window, last Window, depth int) error {
	windows := append(slices.Clone(before), last)
	plan := w.base.Plan
	plan.Faults = nil
	chain := make([]Cell, len(windows))
	for i, window := range windows {
		plan.Faults = append(plan.Faults, window.Crash())
		chain[i] = window.Cell()
	}
	// last, where the base has a fault at the same place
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
		ended.after = len(w.unit.failures)
		w.unit.ended = append(w.unit.ended, *ended)
	}
	if depth == 1 {
		return w.tally.addLast(outcome)
	}
	if err := w.tally.add(outcome); err != nil {
		return err
	}
	struck, crashes := lastStrike(outcome.Journal), w.once(w.base, outcome.Journal)
	for _, next := range w.wanted(w.base, outcome.Journal) {
		longer := Chain(append(slices.Clone(chain), next.Cell())...)
		if next.Step <= struck || w.before[longer] > 0 || w.visited[longer] {
			continue
		}
		w.visited[longer] = true
		if again := crashes.again(next); again && depth == 2 {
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

// run lets the last run of a chain end where another has been.
func (w *walk) run(subject Subject, plan faults.Plan, last bool) (*Outcome, *endedEarly, error) {
	if last && w.endsEarly(subject) {
		return w.futures.run(subject.(Load), plan, w.Seed)
	}
	outcome, err := subject.Run(plan, w.Seed, nil)
	return outcome, nil, err
}

// once leaves out crashes of the run that are the same as one before.
func (x Exhaustive) once(base Base, j *journal.Journal) *once {
	if !x.endsEarly(base.Subject(x.Bug)) || x.Limits.Observe != nil { // a report has an example of each
		return &once{}
	}
	return &once{deathsIn(j, base.Plan.Faults), map[death]bool{}}
}

// endsEarly reports whether a run may be left out, or end, where another comes to the same: unless
// somebody wants to see it whole. A bug that decorates commands may remember what no digest knows.
func (x Exhaustive) endsEarly(subject Subject) bool {
	_, is := subject.(Load)
	return is && x.Observe == nil && x.Bug.Decorate == nil
}

// lastStrike is the step of the last fault.
func lastStrike(j *journal.Journal) int {
	for _, event := range slices.Backward(j.Events) {
		if event.Kind == journal.FaultStruck {
			return event.Step
		}
	}
	return 0
}
