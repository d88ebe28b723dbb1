package explore

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Crashes is the strategy that injects a crash at every window of its bases.
type Crashes struct {
	Bases []Base
	Seed  uint64
	// Depth is the maximum number of crashes in a run. Default 1. A single crash is injected at
	// every window of every base, including each occurrence of a point. A longer chain of cells is
	// injected once, at the first windows where it is possible.
	Depth int
	// Occurrences limits the windows per cell in every base but the first. Default 0: no limit.
	Occurrences int
	// Wanted, if set, selects the windows to crash in. The default is all.
	Wanted func(Window) bool
	// Equivalents also runs each crash that is equivalent to an earlier one; see crashclass.go. A
	// report shows an example of every crash, and a planted bug may have state of its own.
	Equivalents bool
	Shard       Shard
}

// Rounds implements Strategy, with a round for each base. The chains that start at one point belong
// to one shard in all bases, because each base skips the chains that earlier ones have visited.
func (x Crashes) Rounds(yield func([]Trial) bool) {
	points := map[string]int{} // numbered in the order in which the bases reach them
	isOfShard := func(w Window) bool {
		if _, known := points[w.Point]; !known {
			points[w.Point] = len(points)
		}
		return x.Shard.Has(points[w.Point])
	}
	visited := &sync.Map{}
	for _, base := range x.Bases {
		trial := base.trial(x.Seed, x.Shard)
		trial.Then = func(o *Outcome, counts *Result) []Trial {
			return crashWalk{x, base, visited}.first(o.Journal, isOfShard, counts)
		}
		if !yield([]Trial{trial}) {
			return
		}
	}
}

// crashWalk chooses the crashes of one base.
type crashWalk struct {
	Crashes
	base    Base
	visited *sync.Map // the chains of several crashes, of all bases so far
}

// first returns a trial for each window of the base's own run. Longer chains start at the first
// window of each cell.
func (w crashWalk) first(j *journal.Journal, isOfShard func(Window) bool, counts *Result) (trials []Trial) {
	windows, crashes := w.windows(j), w.dedup(j)
	starts := search.FirstOfEachCell(windows, -1)
	for _, window := range windows {
		depth := 1
		if slices.Contains(starts, window) {
			depth = max(1, w.Depth)
		}
		switch duplicate := crashes.isDuplicate(window); {
		case !isOfShard(window):
		case duplicate && depth == 1:
			counts.Visited[Chain(window.Cell())]++
			counts.Same++
		default:
			trials = append(trials, w.crash([]Window{window}, depth))
		}
	}
	return trials
}

// crash returns the trial with a crash in each of the windows. Until depth is used up, a further
// crash follows in each cell that the run reaches after them.
func (w crashWalk) crash(windows []Window, depth int) Trial {
	var crashes []faults.Fault
	var cells []Cell
	for _, window := range windows {
		crashes, cells = append(crashes, window.Crash()), append(cells, window.Cell())
	}
	trial := Trial{Name: w.base.Name, Case: w.base.Case(w.Seed)}
	// The base's faults come last, in case one has the same injection point.
	trial.Plan.Faults = slices.Concat(crashes, trial.Plan.Faults)
	trial.Then = func(o *Outcome, counts *Result) (trials []Trial) {
		if slices.ContainsFunc(crashes, func(crash faults.Fault) bool { return !counts.fired(w.base.Name, o, crash) }) {
			return nil
		}
		if counts.Visited[Chain(cells...)]++; depth == 1 {
			return nil
		}
		later := w.dedup(o.Journal)
		for _, next := range search.FirstOfEachCell(w.windows(o.Journal), search.LastFaultStep(o.Journal.Core())) {
			longer := Chain(append(slices.Clip(cells), next.Cell())...)
			switch _, known := w.visited.LoadOrStore(longer, true); {
			case known:
			case later.isDuplicate(next) && depth == 2:
				counts.Visited[longer]++
				counts.Same++
			default:
				trials = append(trials, w.crash(append(slices.Clip(windows), next), depth-1))
			}
		}
		return trials
	}
	return trial
}

// windows lists those of a run in which to crash.
func (w crashWalk) windows(j *journal.Journal) []Window {
	seen := map[Cell]int{}
	return slices.DeleteFunc(Windows(j), func(window Window) bool {
		seen[window.Cell()]++
		isTooLate := w.Occurrences > 0 && seen[window.Cell()] > w.Occurrences
		return w.base.Started && (isTooLate || strings.HasPrefix(window.Point, "startup.")) || w.Wanted != nil && !w.Wanted(window)
	})
}

// dedup returns the filter for equivalent crashes of a run.
func (w crashWalk) dedup(j *journal.Journal) *crashDedup {
	if w.Equivalents {
		return &crashDedup{}
	}
	return &crashDedup{crashClasses(j, w.base.Plan.Faults), map[crashClass]bool{}}
}

// Chain names a sequence of crashes by their cells.
func Chain(cells ...Cell) string {
	names := make([]string, len(cells))
	for i, cell := range cells {
		names[i] = cell.Point + " " + string(cell.Position)
	}
	return strings.Join(names, ", then ")
}

// Chains returns how many distinct chains of the given length were visited, and how often in all.
// For the length 1, that is once for each crash window of the bases.
func (r *Result) Chains(length int) (distinct, visits int) {
	for chain, times := range r.Visited {
		if strings.Count(chain, ", then ") == length-1 {
			distinct, visits = distinct+1, visits+times
		}
	}
	return distinct, visits
}

// Unvisited lists the declared cells at which no crash fired.
func (r *Result) Unvisited() []Cell {
	cells := slices.DeleteFunc(Cells(), func(cell Cell) bool { return r.Visited[Chain(cell)] > 0 })
	slices.SortFunc(cells, func(a, b Cell) int { return cmp.Or(cmp.Compare(a.Point, b.Point), cmp.Compare(a.Position, b.Position)) })
	return cells
}
