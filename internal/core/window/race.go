package window

// Two calls of one goroutine, with the call of another between them.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// race looks at the time for which a fault at an index of the journal has held the goroutine up.
// The calls that touch the harmed data say more than those next to the fault, such as a BEGIN.
func (f *fork) race(at int, harm Harm) Window {
	own := filter(slices.Concat(f.before, f.after), func(s *step) bool { return s.applied > 0 && !timeline.IsHandshake(s.Point) })
	if harm.IsRace {
		touches := func(s *step) bool { return s.object != "" && harm.isAbout(s) }
		if w := f.raceAmong(filter(own, touches), at); !w.IsZero() {
			return w
		}
	}
	return f.raceAmong(own, at)
}

func (f *fork) raceAmong(own []*step, at int) Window {
	opens := last(own, func(s *step) bool { return s.applied < at && !s.isReport() })
	closes := first(own, func(s *step) bool { return s.applied > at && (s.changes || s == f.pivot) })
	if opens == nil || closes == nil {
		return Window{}
	}
	between := filter(f.steps, func(s *step) bool {
		return at < s.applied && s.applied < closes.applied && s.changes && !slices.Contains(f.after, s) && !slices.Contains(f.before, s) && s.Backend != faultspec.Network
	})
	rival := cmp.Or(
		first(between, func(s *step) bool { return s.text == closes.text }),
		first(between, func(s *step) bool { return s.object != "" && (s.object == closes.object || s.object == opens.object) }),
		first(between, func(s *step) bool { return s.site() == closes.site() || s.site() == opens.site() }),
	)
	if rival == nil {
		return Window{}
	}
	return f.overtaken(opens, rival, closes)
}
