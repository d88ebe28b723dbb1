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
	{variant: 0, strategies: []strategy{holdOneLine, holdFewLines, holdInfrastructure, overlapTimer, longPause, lateStart, randomPause}},
	{variant: 1, strategies: []strategy{holdAtRareBranches, otherSchedule, longPause, pauseUntilTimer}},
	{variant: 2, strategies: []strategy{holdAtRareBranches, otherSchedule, holdInfrastructure, overlapTimer, longPause, lateStart}},
	{variant: 3, strategies: []strategy{holdAtRareBranches, otherSchedule, longPause, pauseUntilTimer}},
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

// randomPause is as likely to last about 1 ms as about 1 s.
func (r *round) randomPause(map[line]int) *faults.Interleaving {
	const shortest = 100 * time.Microsecond
	if r.seen.pausable.visited == 0 {
		return nil
	}
	factor := math.Pow(float64(r.longestPause/shortest), r.seen.random.Float64())
	return r.with(pauseAt(r.seen.pausable.pick(), rounded(float64(shortest)*factor)))
}

func pauseAt(visit faults.Switch, span time.Duration) faults.Switch {
	visit.Span = span
	return visit
}
