package simos

import (
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// randomSwitches chooses switches by hashing their addresses, so a run can list the ones that have
// fired and repeat itself from that list. Each variant draws its own odds, as in swarm testing.
type randomSwitches struct {
	key digest.Sum // 0 chooses none
	// period, unless it is 0, gives each goroutine a lasting rank, which changes about once in so
	// many visits. That is PCT: a uniform choice rarely keeps a goroutine waiting for long.
	period uint64
	// Otherwise one in so many lines switches at all, at one in so many of its visits.
	lines, visits uint64
}

const (
	// evenVisits is how many visits to a line have the full odds. Later ones have less and less, so
	// a long loop gets few switches.
	evenVisits = 16
	// maxRandomSwitches keeps a plan small enough to shrink.
	maxRandomSwitches = 20_000
	// MaxRank holds a goroutine back for longer than any random switch does.
	MaxRank = 1000
)

func newRandomSwitches(seed uint64, variant int) (r randomSwitches) {
	if variant == 0 {
		return r
	}
	r.key = digest.Sum(0).Numbers(int64(seed), int64(variant)) | 1
	oneOf := func(knob int64, values ...uint64) uint64 {
		return values[uint64(r.key.Numbers(knob))%uint64(len(values))]
	}
	switch oneOf(1, 0, 0, 0, 0, 1, 2) {
	case 0:
		r.period = oneOf(2, 3, 4, 8, 8, 16, 64, 256)
	case 1:
		r.lines, r.visits = 1, oneOf(2, 2, 4, 8, 16)
	case 2:
		r.lines, r.visits = oneOf(2, 3, 6, 12), oneOf(3, 1, 1, 2)
	}
	return r
}

func rankOf(draw digest.Sum) int { return 1 + int(uint64(draw.Numbers(0))%MaxRank) }

// choose returns the ranks of a visit's switches before and after its operation, or 0 for none.
func (r *randomSwitches) choose(v *Visit, line digest.Sum, w *worker) (before, after int) {
	at := v.Here
	draw := r.key.Numbers(int64(line) + int64(at.Goroutine)<<24 + int64(at.Occurrence))
	oneIn := func(n uint64) bool { return uint64(draw)%(n*uint64(1+at.Occurrence/evenVisits)) == 0 }
	firstRank := func(lineage uint64) int { return rankOf(r.key + digest.Sum(lineage)) }
	switch {
	case r.period == 0 && (uint64(r.key.Numbers(int64(line)))%r.lines != 0 || !oneIn(r.visits)):
		return 0, 0
	case r.period == 0 && (v.Kind != hooks.SimOperation || draw>>32%8 == 0):
		return 0, rankOf(draw)
	case r.period == 0:
		return rankOf(draw), 0
	case oneIn(r.period):
		w.rank = rankOf(draw)
	case w.rank == 0:
		w.rank = firstRank(w.lineage)
	}
	if v.Kind == hooks.SimGoStatement {
		return w.rank, firstRank(v.Self.NextChild)
	}
	return w.rank, w.rank
}
