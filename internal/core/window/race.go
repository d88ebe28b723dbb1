package window

// Two calls of one goroutine, with the call of another between them.

import (
	"cmp"
	"fmt"
	"math"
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
		if w := f.raceAmong(filter(own, touches), at, harm); !w.IsZero() {
			return w
		}
	}
	return f.raceAmong(own, at, harm)
}

// raceOfRival is for a call that was held with a lock. The rival has read before that call's
// commit, and has written after it.
func (f *fork) raceOfRival(at int, harm Harm) Window {
	commit := first(f.after, func(s *step) bool { return s.changes && s.applied > at })
	if commit == nil || !harm.IsRace || harm.Racers[0] == "" {
		return Window{}
	}
	stale := last(f.steps, func(s *step) bool {
		return at < s.applied && s.applied < commit.applied && s.goroutine != commit.goroutine && s.isRead() && s.meets(commit)
	})
	later := filter(f.steps, func(s *step) bool {
		return stale != nil && s.goroutine == stale.goroutine && s.applied > commit.applied && s.meets(commit)
	})
	acts := cmp.Or(first(later, changes), first(later, (*step).mayWrite))
	if acts == nil {
		return Window{}
	}
	return f.interleaving(stale, commit, acts, [2]string{harm.Racers[1], harm.Racers[0]})
}

func (f *fork) raceAmong(own []*step, at int, harm Harm) Window {
	opens := last(own, func(s *step) bool { return s.applied < at && !s.isReport() })
	closes := first(own, func(s *step) bool { return s.applied > at && (s.changes || s == f.pivot) })
	if closes == nil && harm.IsRace { // the rival may have left nothing for its write to change
		closes = first(own, func(s *step) bool { return s.applied > at && s.mayWrite() })
	}
	if opens == nil || closes == nil {
		return Window{}
	}
	if f.pivot.IsEmbedded() { // other goroutines run on until the scheduler records the fault
		at = opens.applied
	}
	between := filter(f.steps, func(s *step) bool {
		return at < s.applied && s.applied < closes.applied && s.changes && !slices.Contains(f.after, s) && !slices.Contains(f.before, s) && s.Backend != faultspec.Network
	})
	rival := cmp.Or(
		first(between, func(s *step) bool { return s.text == closes.text }),
		first(between, func(s *step) bool { return s.meets(closes) || s.meets(opens) }),
		first(between, func(s *step) bool { return s.site() == closes.site() || s.site() == opens.site() }),
	)
	if rival == nil {
		return Window{}
	}
	return f.interleaving(opens, rival, closes, harm.Racers)
}

// interleaving is overtaken for requests with names. It adds the reads on which each has acted.
func (t *Trace) interleaving(opens, rival, closes *step, names [2]string) Window {
	if names[0] == "" {
		return t.overtaken(opens, rival, closes)
	}
	readBefore := func(write *step) *step {
		reads := filter(t.steps, func(s *step) bool {
			isContested := s.meets(write) || s.meets(opens)
			return s.goroutine == write.goroutine && s.applied > 0 && s.applied < write.applied && s.isRead() && isContested
		})
		// The read that both requests make is the stale one.
		return cmp.Or(last(reads, func(s *step) bool { return s.text == opens.text }), last(reads, func(*step) bool { return true }))
	}
	ofHeld, ofRival := "by "+names[0], "by "+names[1]
	entries := []entry{{opens, ofHeld}, {readBefore(closes), ofHeld}, {readBefore(rival), ofRival}, {rival, ofRival}, {closes, ofHeld}}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return e.step == nil })
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Or(a.applied, math.MaxInt) - cmp.Or(b.applied, math.MaxInt) })
	w := t.window(fmt.Sprintf("if %s comes between two calls of %s", names[1], names[0]), opens, closes, slices.Compact(entries)...)
	w.Key = "race " + opens.site()
	w.ChecksThenActs = opens.isRead() || readBefore(closes) != nil
	return w
}
