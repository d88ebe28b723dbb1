package origin

// Which writes of a step a run lacks.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// surplus returns how much more often the run has a write than the reference, in which the step may
// be sent twice. Unless the steps were paced, their work is mixed, so all of it counts.
func (t *tracer) surplus(step int, w Write, asTwice bool) (count int) {
	if w.IsInferred {
		return 0
	}
	for other := start; other < len(t.run.Steps); other++ {
		isMixed := !t.run.IsPaced
		if other == start { // a poll that a fault has held since then may take the step's job
			isMixed = t.run.Start.IsHit && t.run.step(step).IsHit
		}
		if other != step && !isMixed {
			continue
		}
		task, s := t.task(other), t.run.step(other)
		usual := countOf(task.Writes, w.Effect)
		if s.IsResent || (asTwice && other == step) {
			usual = max(usual, w.timesIn(task.TwiceEffects))
		}
		count += w.timesIn(s.Effects) - usual
	}
	return count
}

// isOfOtherRequest reports whether a write is that of a read after its step, and the run has it as
// often as usual. An equal write of the step is then the one that has gone wrong.
func (t *tracer) isOfOtherRequest(step int, w Write) bool {
	if !t.run.TellsReads || w.Read == "" {
		return false
	}
	usual := slices.DeleteFunc(slices.Clone(t.task(step).Writes), func(other Write) bool { return other.Read == "" })
	return w.timesIn(t.run.step(step).OfReads) == countOf(usual, w.Effect)
}

// suspects returns some writes of a step, apart from those that isOfOtherRequest clears.
func (t *tracer) suspects(step int, writes []Write) []Write {
	return slices.DeleteFunc(slices.Clone(writes), func(w Write) bool { return t.isOfOtherRequest(step, w) })
}

func (e Effect) timesIn(all []Effect) (count int) {
	for _, one := range all {
		if one == e {
			count++
		}
	}
	return count
}

func countOf(writes []Write, effect Effect) (count int) {
	for _, w := range writes {
		if w.Effect == effect {
			count++
		}
	}
	return count
}

// loss is what one step lacks.
type loss struct {
	// sources has those that lack some of its work, in the order of their writes.
	sources []string
	// isLost says for each of its writes whether the run lacks it.
	isLost []bool
}

// lossOf compares a step that the client has sent again with the run that sends it twice, if the
// repeat has had an effect. Its first try may then have stopped halfway.
func (t *tracer) lossOf(step int, group []*item) (l loss) {
	task := t.task(step)
	own := filter(group, func(it *item) bool { return it.step == step && it.record != nil })
	differs := func(source string) bool {
		return slices.ContainsFunc(t.ending.Outcome, func(d outcome.Difference) bool { return d.Source == source })
	}
	var doubled []string
	isOfRepeat := func(it *item) bool {
		return !it.record.IsMissing() && slices.Contains(task.Twice.Subjects(), it.source())
	}
	if s := t.run.step(step); s.IsBroken && s.Tries > 1 && slices.ContainsFunc(own, isOfRepeat) {
		doubled = task.Twice.Subjects()
	}
	isLostByCount := func(i int) bool {
		w := task.Writes[i]
		lacking := -t.surplus(step, w, slices.ContainsFunc(doubled, func(source string) bool { return state.IsTarget(source, w.Target) }))
		// Of equal writes, the last ones are lost.
		return !t.isOfOtherRequest(step, w) && lacking >= countOf(t.suspects(step, task.Writes[i:]), w.Effect)
	}
	for i, w := range task.Writes {
		isTarget := func(source string) bool { return state.IsTarget(source, w.Target) }
		twice := slices.IndexFunc(doubled, isTarget)
		isLost := isLostByCount(i)
		if twice >= 0 && !differs(doubled[twice]) {
			isLost = true
			l.sources = append(l.sources, doubled[twice])
		}
		for _, it := range own {
			isItsWrite := t.positionOf(it) == i && !slices.ContainsFunc(task.writesTo(it.source()), isLostByCount)
			if isTarget(it.source()) && (isLost || (isItsWrite && (task.lacks(it) || t.neverFollows(step, i)))) {
				isLost = true
				l.sources = append(l.sources, it.source())
			}
		}
		l.isLost = append(l.isLost, isLost)
	}
	for _, it := range filter(own, task.lacks) {
		l.sources = append(l.sources, it.source())
	}
	return l
}

// neverFollows reports whether a worker has not come from one of its writes to the next, which has
// an index. A count misses that if an earlier try has made equal writes, as to release a claim.
func (t *tracer) neverFollows(step, index int) bool {
	if step == start || index == 0 {
		return false
	}
	writes := t.task(step).Writes
	before, w := writes[index-1], writes[index]
	if w.worker() == "" || w.worker() != before.worker() || w.IsInferred || before.IsInferred {
		return false
	}
	effects := t.run.step(step).Effects
	for later := step + 1; later < len(t.run.Steps) && !t.run.IsPaced; later++ {
		effects = slices.Concat(effects, t.run.Steps[later].Effects)
	}
	for _, effect := range slices.Backward(effects) {
		if effect == w.Effect || effect == before.Effect {
			return effect != w.Effect
		}
	}
	return false
}

// haveTriesRaced reports whether the tries on which a client has given up have all gone on to the
// step's last write, perhaps in the time of later steps. One has then undone the work of another.
func (t *tracer) haveTriesRaced(step int) bool {
	s := t.run.step(step)
	retries := s.Tries - s.Copies
	handling := slices.DeleteFunc(slices.Clone(t.task(step).Writes), func(w Write) bool { return w.InBackground || w.IsInferred })
	if !t.run.IsPaced || !t.mayOutlastTry() || retries == 0 || len(handling) == 0 {
		return false
	}
	last := handling[len(handling)-1]
	surplus := 0
	for later := step; later < len(t.run.Steps); later++ {
		surplus += t.surplus(later, last, false)
	}
	return surplus >= retries*countOf(handling, last.Effect) // a debit and its credit look alike
}

// mayOutlastTry reports whether a handler may have gone on after its client had given up on it.
func (t *tracer) mayOutlastTry() bool {
	isFrozen := t.ending.Cause().Kind == injection.Crash && !t.run.HasRestarted
	return isFrozen || t.ending.Cause().Kind == injection.SlowCall
}

// lacks reports whether a record is missing, or still is as the step has found it.
func (t Task) lacks(it *item) bool {
	isAsBefore := func(r outcome.Record) bool { return r.Is != 0 && r.Is == it.record.Is }
	isMissing := it.record.IsMissing() || it.difference.Class == outcome.Missing
	return isMissing || (it.difference.Class != outcome.Doubled && t.count(it.source(), isAsBefore) > 0)
}

// nameLoss gives a whole group one origin. It reports false if the step has lost nothing.
func (t *tracer) nameLoss(step int, group []*item) bool {
	l := t.lossOf(step, group)
	if len(l.sources) == 0 {
		return false
	}
	s := t.run.step(step)
	writes := t.task(step).Writes
	var first Write
	if i := slices.Index(l.isLost, true); i >= 0 {
		first = writes[i]
	}
	var last Write
	for i, w := range writes {
		if l.isLost[i] && w.Store != "" && w.worker() == first.worker() {
			last = w
		}
	}
	origin := t.at(step, first, outcome.Loses, l.sources[0])
	answer := slices.IndexFunc(group, func(it *item) bool { return it.step == step && it.difference.Kind == outcome.OtherAnswer })
	switch {
	case !first.InBackground && t.haveTriesRaced(step):
		origin = outcome.Origin{Shape: outcome.Races, Step: s.Route, Rival: itself, Effect: l.sources[0]}
	case l.isHalfDone(writes, first, s.IsBroken):
		origin.Shape = outcome.Stops
	case answer >= 0 && !s.IsAccepted && !l.hasBegun(t.task(step)):
		origin = t.unrecorded(step, group[answer])
	}
	for _, it := range group {
		it.Origin = origin
		it.owner = step
		it.write = first
		it.lastLost = last
		it.During = s.during
	}
	return true
}

// hasBegun does not count a write that leaves nothing to compare, such as the last use of a token.
func (l loss) hasBegun(task Task) bool {
	for i, w := range task.Writes {
		if !l.isLost[i] && !task.movesOnlyTimes(w) {
			return true
		}
	}
	return false
}

// isHalfDone looks at the piece of work that has lost a write. It reports whether a store has got
// only some of its writes. The work must have broken off, and not just have skipped a write: a
// handler shows that by its answer, and a worker by the loss of its last write.
func (l loss) isHalfDone(writes []Write, lost Write, isBroken bool) bool {
	isOfPiece := func(w Write) bool { return w.worker() == lost.worker() && w.IsTimed == lost.IsTimed }
	lacks := map[string]bool{} // by store
	for i, w := range writes {
		switch {
		case !isOfPiece(w) || w.Store == "":
		case !lost.InBackground:
			lacks[w.Store] = lacks[w.Store] || (isBroken && l.isLost[i])
		case !w.IsIgnored:
			lacks[w.Store] = l.isLost[i]
		}
	}
	for i, w := range writes {
		if isOfPiece(w) && lacks[w.Store] && !l.isLost[i] {
			return true
		}
	}
	return false
}
