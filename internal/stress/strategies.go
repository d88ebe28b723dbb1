package stress

// The search goes in rounds. A round surveys the run of one schedule. Then each of its strategies
// repeats that run with switches or pauses at points that the run has passed.

import (
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// A strategy derives one plan from the surveyed run of a round.
type strategy struct {
	name string
	// derive returns how the goroutines switch in that plan, or nil if the run offers no such plan.
	// tries counts how often the strategy has chosen each line.
	derive func(r *round, tries map[line]int) *faults.Interleaving
}

var (
	holdOneLine        = strategy{"hold at one line", (*round).holdOneLine}
	holdFewLines       = strategy{"hold at a few lines", (*round).holdFewLines}
	holdAtRareBranches = strategy{"hold at rare branches", (*round).holdAtRareBranches}
	otherSchedule      = strategy{"another random schedule", (*round).otherSchedule}
	overlapTimer       = strategy{"overlap a timer's work", (*round).overlapTimer}
	longPause          = strategy{"long pause", (*round).longPause}
	shortPause         = strategy{"short pause", (*round).shortPause}
	slowLine           = strategy{"pause all at one line", (*round).slowLine}
	pauseUntilTimer    = strategy{"pause until the next timer", (*round).pauseUntilTimer}
	randomPause        = strategy{"pause of random length", (*round).randomPause}
	lateStart          = strategy{"late start or wakeup", (*round).lateStart}
	holdInfrastructure = strategy{"hold in the infrastructure", (*round).holdInfrastructure}
)

// roundKind is a schedule, and the strategies that suit it.
type roundKind struct {
	// variant selects the random switches of the surveyed run. Zero selects none.
	variant    int
	strategies []strategy
}

// cycle lists the kinds of round, which take turns. The first has no random switch, as most real
// runs have none.
var cycle = []roundKind{
	{variant: 0, strategies: []strategy{
		holdOneLine, holdFewLines, holdInfrastructure, overlapTimer, longPause, shortPause, slowLine, lateStart, randomPause,
	}},
	{variant: 1, strategies: []strategy{
		holdAtRareBranches, otherSchedule, longPause, shortPause, lateStart, pauseUntilTimer,
	}},
	{variant: 2, strategies: []strategy{
		holdAtRareBranches, otherSchedule, holdInfrastructure, overlapTimer, longPause, shortPause, lateStart,
	}},
	{variant: 3, strategies: []strategy{
		holdAtRareBranches, otherSchedule, longPause, shortPause, lateStart, pauseUntilTimer,
	}},
}

// round is what the strategies know.
type round struct {
	roundKind
	seen *survey
	// passedBy counts the rounds that have passed each branch.
	passedBy     map[line]int
	longestPause time.Duration
}

// planOf returns a plan on the realistic machine.
func planOf(goroutines *faults.Interleaving) faults.Plan {
	return faults.Plan{Goroutines: goroutines, Machine: &faults.Machine{}}
}

// plan puts a strategy's switches on the realistic machine. A failure may need the other goroutines
// to do all the work of the surveyed run during a pause, so that work must not count as spinning.
func (r *round) plan(goroutines *faults.Interleaving) faults.Plan {
	const littleWork = 1 << 15 // fits into any long pause
	plan := planOf(goroutines)
	if work := r.seen.visited + r.seen.infrastructure.visited; work > littleWork && Pauses(plan) {
		plan.Machine.Work = work + work/4
	}
	return plan
}

// with adds switches to the random ones of the round.
func (r *round) with(switches ...faults.Switch) *faults.Interleaving {
	return &faults.Interleaving{Variant: r.variant, Switches: switches}
}

func (r *round) holdOneLine(tries map[line]int) *faults.Interleaving {
	if r.seen.visited == 0 {
		return nil
	}
	return r.with(r.seen.leastTried(tries))
}

func (r *round) holdInfrastructure(tries map[line]int) *faults.Interleaving {
	if r.seen.infrastructure.visited == 0 {
		return nil
	}
	return r.with(r.seen.infrastructure.leastTried(tries))
}

func (r *round) holdFewLines(map[line]int) *faults.Interleaving {
	if r.seen.visited == 0 {
		return nil
	}
	switches := make([]faults.Switch, 2+r.seen.random.IntN(2))
	for i := range switches {
		switches[i] = r.seen.pick()
	}
	return r.with(switches...)
}

// holdAtRareBranches is for a bug that needs two switches, which rarely gets both by chance. The
// plan keeps the round's random switches, and adds some at the rare branches to which they have
// led.
func (r *round) holdAtRareBranches(tries map[line]int) *faults.Interleaving {
	return r.with(r.seen.branches.rarest(tries, r.passedBy)...)
}

func (r *round) otherSchedule(map[line]int) *faults.Interleaving {
	return &faults.Interleaving{Variant: r.variant + otherVariants}
}

// otherVariants is added to the variant of a round, to get one that no round surveys.
const otherVariants = 4

// overlapTimer lets one goroutine wait until a timer fires, and go on in the middle of that timer's
// work.
func (r *round) overlapTimer(tries map[line]int) *faults.Interleaving {
	if r.seen.overlaps.visited == 0 {
		return nil
	}
	both := r.seen.overlaps.leastTried(tries)
	both[0].Span = injection.MaxPause
	both[0].UntilTimer = true
	return r.with(both[:]...)
}

func (r *round) longPause(tries map[line]int) *faults.Interleaving {
	if r.seen.pausable.visited == 0 {
		return nil
	}
	return r.with(pauseAt(r.seen.pausable.leastTried(tries), r.longestPause))
}

// slowLine pauses each goroutine that gets to one line. If only one of several like goroutines is
// paused, such as a worker of a pool, another does its work.
func (r *round) slowLine(tries map[line]int) *faults.Interleaving {
	if !r.seen.timers || r.seen.crowds.visited == 0 {
		return nil
	}
	var pauses []faults.Switch
	for _, visit := range r.seen.crowds.leastTried(tries) {
		pauses = append(pauses, pauseAt(visit, r.longestPause))
	}
	return r.with(pauses...)
}

// lateStart also reaches a goroutine that has no visit at which it could pause, such as that of
// "go server.ListenAndServe()".
func (r *round) lateStart(tries map[line]int) *faults.Interleaving {
	if r.seen.wakeups.visited == 0 {
		return nil
	}
	return r.with(pauseAt(r.seen.wakeups.leastTried(tries), r.longestPause))
}

// pauseUntilTimer suits a round with random switches, since the timer's goroutine needs one too.
func (r *round) pauseUntilTimer(map[line]int) *faults.Interleaving {
	if !r.seen.timers || r.seen.pausable.visited == 0 {
		return nil
	}
	pause := pauseAt(r.seen.pausable.pick(), injection.MaxPause)
	pause.UntilTimer = true
	return r.with(pause)
}

// shortPause is the delay of a loaded machine, which lets the others get past their polls and short
// sleeps. A long pause at the same line may fail a watchdog first, or be costly beside a busy loop.
func (r *round) shortPause(tries map[line]int) *faults.Interleaving {
	const longest = 20 * time.Millisecond
	if !r.seen.timers || r.seen.pausable.visited == 0 {
		return nil
	}
	return r.with(pauseAt(r.seen.pausable.leastTried(tries), r.spanUpTo(longest)))
}

func (r *round) randomPause(map[line]int) *faults.Interleaving {
	if r.seen.pausable.visited == 0 {
		return nil
	}
	span := r.spanUpTo(r.longestPause)
	return r.with(pauseAt(r.seen.pausable.pick(), span))
}

// spanUpTo is log-uniform, so a span of about 1 ms is as likely as one of about 10 ms.
func (r *round) spanUpTo(longest time.Duration) time.Duration {
	const shortest = 100 * time.Microsecond
	factor := math.Pow(float64(longest/shortest), r.seen.random.Float64())
	return rounded(float64(shortest) * factor)
}

func pauseAt(visit faults.Switch, span time.Duration) faults.Switch {
	visit.Span = span
	return visit
}
