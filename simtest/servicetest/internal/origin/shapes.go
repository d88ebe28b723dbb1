package origin

// What has become of the work of one step.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// name applies rule 4 to a group of bySteps.
func (t *tracer) name(group []*item) {
	first := group[0]
	step := first.step
	s := t.run.step(step)
	isOfClient := t.hasNoFault(first) && !t.mayBeOfReplicas(first)
	resent := slices.IndexFunc(t.run.Steps, func(s Step) bool { return s.IsResent })
	switch {
	case first.difference.Kind == outcome.NoAnswer, first.difference.Kind == outcome.ReusesKey:
		t.nameEach(step, group, t.unrecorded)
	case t.ending.Cause().IsDeploy():
		t.nameEach(step, group, t.deployed)
	case isOfClient && (len(s.Rivals) > 0 || t.run.Race != nil), t.isOverwritten(first):
		t.nameEach(step, group, t.raced)
	case isOfClient && s.IsResent:
		t.nameEach(step, group, t.resent)
	case isOfClient && resent >= 0 && s.trouble() == 0:
		t.nameEach(resent, group, t.resent)
	case !t.nameLoss(step, group):
		t.nameEach(step, group, t.duplicated)
	}
}

// nameByScene is for a run whose judge has kept only what its scene is about.
func (t *tracer) nameByScene(it *item) {
	if t.run.Contest != nil {
		t.nameContest(it)
		return
	}
	f := facts{cause: noFault}
	switch t.run.Shape {
	case outcome.Truncates:
		it.step = len(t.run.Steps) - 1
		f = facts{cause: aFault, told: failure, stored: part}
	case outcome.Stops:
		it.step = len(t.run.Steps) - 1
		f = facts{cause: aFault, told: failure, stored: part}
		if !strings.HasPrefix(it.source(), state.FilePrefix) {
			f.effect = secondWrite
		}
		if it.record != nil && it.record.IsExtra() {
			f.stored = unused
		}
	case outcome.Unsynced:
		f = facts{cause: aFault, told: success, stored: unsynced}
		it.Sites = []string{"no fsync"} // a program that omits it in one step seldom has it in others
	}
	it.owner = it.step
	it.Origin = outcome.Origin{Shape: t.run.Shape, Step: t.run.step(it.step).Route, Effect: effectOf(it)}
	it.Coarse = it.Origin
	it.Code = t.writeOf(it).Code
	it.classify(f)
}

// mayBeOfReplicas reports whether replicas may have raced in the background, whatever the client
// has done. A control run rules that out, except for a job that two have taken by chance.
func (t *tracer) mayBeOfReplicas(it *item) bool {
	isRuledOut := t.run.IsStaged && it.difference.Class != outcome.Doubled
	return !isRuledOut && slices.Contains(t.run.Replicated, t.writeOf(it).worker())
}

func (t *tracer) hasNoFault(it *item) bool {
	if slices.Contains(t.ending.Usual, it.difference.Line) {
		return t.ending.UsualCauses[0] == outcome.NoFault
	}
	return t.ending.Cause() == outcome.NoFault
}

// nameEach gives each record of a step its own origin. The other items follow from the first.
func (t *tracer) nameEach(step int, group []*item, originOf func(step int, it *item) outcome.Origin) {
	isRecord := func(it *item) bool { return it.step == step && it.record != nil }
	// A worker that gets a second job from the handler is right to run it.
	handsOnMore := slices.ContainsFunc(group, func(it *item) bool {
		w := t.writeOf(it)
		return isRecord(it) && it.record.IsExtra() && w.Store != "" && !w.InBackground && t.task(step).isHandedOn(w)
	})
	isOwn := func(it *item) bool { return isRecord(it) && !(handsOnMore && t.writeOf(it).InBackground) }
	own := filter(group, isOwn)
	if len(own) == 0 {
		own = group[:min(1, len(group))]
	}
	for _, it := range own {
		it.Origin = originOf(step, it)
		it.write = t.writeOf(it)
	}
	// A value that has gone wrong spreads to what is written after it.
	altered := filter(own, func(it *item) bool { return it.Origin.Shape == outcome.Alters })
	for _, it := range altered {
		it.Origin = altered[0].Origin
		it.write = altered[0].write
	}
	for _, it := range group {
		it.owner = step
		it.During = t.run.step(step).during
		if !isOwn(it) {
			it.Origin = own[0].Origin
			it.write = own[0].write
		}
	}
}

// effectOf names what differs, for a shape that any difference can have.
func effectOf(it *item) string {
	if it.record == nil {
		return theAnswer
	}
	return it.source()
}

func (t *tracer) resent(step int, it *item) outcome.Origin {
	if it.record == nil && it.difference.Kind != outcome.OtherAnswer && it.difference.Kind != outcome.FlowFails {
		return t.unrecorded(step, it)
	}
	return outcome.Origin{Shape: outcome.Resent, Step: t.run.step(step).Route, Effect: effectOf(it)}
}

func (t *tracer) deployed(step int, it *item) outcome.Origin {
	if d := it.difference; d.Kind == outcome.WrongAnswer { // of a read, whichever step the deploy has met
		return outcome.Origin{Shape: outcome.Unrecorded, Step: d.Subject, Effect: d.Line}
	}
	if it.record == nil {
		return t.unrecorded(step, it)
	}
	return outcome.Origin{Shape: outcome.MeetsVersion, Step: t.run.step(step).Route, Effect: it.source()}
}

// rivalsOf adds the steps that one slow call has outlasted. Its handler was still running, although
// the client had given up on it.
func (t *tracer) rivalsOf(step int) []int {
	own := t.run.step(step)
	rivals := slices.Clone(own.Rivals)
	for i, s := range t.run.Steps {
		if i != step && step != start && own.IsHit && s.IsHit && t.ending.Cause().Kind == injection.SlowCall {
			rivals = append(rivals, i)
		}
	}
	return rivals
}

// isOverwritten reports whether a try of an earlier step, on which the client had given up, may
// have changed the record of an item.
func (t *tracer) isOverwritten(it *item) bool {
	isChanged := it.record != nil && it.difference.Class == outcome.Changed
	isLate := func(rival int) bool {
		return rival < it.step && t.run.Steps[rival].Tries > 1 && t.task(rival).fit(it) > 0
	}
	isSlow := t.ending.Cause().Kind == injection.SlowCall
	return isChanged && isSlow && t.run.step(it.step).Tries == 1 && slices.ContainsFunc(t.rivalsOf(it.step), isLate)
}

const itself, aSuccess, theAnswer = scene.Itself, outcome.ASuccess, outcome.TheAnswer

// raced names the earlier step first. Of several rivals it takes one that writes the same source.
func (t *tracer) raced(step int, it *item) outcome.Origin {
	routes := t.run.Race
	if routes == nil {
		rival := slices.MaxFunc(t.rivalsOf(step), func(a, b int) int { return t.task(a).fit(it) - t.task(b).fit(it) })
		routes = []string{t.run.Steps[min(step, rival)].Route, t.run.Steps[max(step, rival)].Route}
	}
	o := outcome.Origin{Shape: outcome.Races, Step: routes[0], Rival: routes[1], Effect: effectOf(it)}
	if o.Rival == o.Step {
		o.Rival = itself
	}
	return o
}

func (t *tracer) unrecorded(step int, it *item) outcome.Origin {
	return outcome.Origin{Shape: outcome.Unrecorded, Step: t.run.step(step).Route, Effect: t.clauseOf(it.difference)}
}

// duplicated is for a step that has lost nothing.
func (t *tracer) duplicated(step int, it *item) outcome.Origin {
	s := t.run.step(step)
	task := t.task(step)
	if it.difference.Kind == outcome.AcceptedTwice {
		return outcome.Origin{Shape: outcome.Duplicates, Step: s.Route, Effect: aSuccess}
	}
	if it.record == nil {
		return t.unrecorded(step, it)
	}
	isWrittenAgain := slices.ContainsFunc(task.writesTo(it.source()), func(i int) bool { return t.surplus(step, task.Writes[i], false) > 0 })
	switch {
	case s.Tries > 1 && slices.Contains(task.Twice.Subjects(), it.source()) && !t.writeOf(it).InBackground && !t.isBeyondRepeat(step, it):
		return t.resent(step, it)
	case it.difference.Class == outcome.Doubled, isWrittenAgain:
		return t.at(step, t.writeOf(it), outcome.Duplicates, it.source())
	case len(t.rivalsOf(step)) > 0:
		return t.raced(step, it)
	}
	return t.at(step, t.writeOf(it), outcome.Alters, it.source())
}

// isBeyondRepeat holds for what a failed call adds to the usual result of two copies in a row. Each
// copy has succeeded at once, so the program has ignored the error.
func (t *tracer) isBeyondRepeat(step int, it *item) bool {
	s := t.run.step(step)
	ignoresError := s.IsResent && !s.IsBroken && t.ending.Cause().IsFailureOfCall()
	return ignoresError && !slices.Contains(t.task(step).Twice.Clauses(), it.difference.Line)
}

// at returns an origin in the piece of work that makes a write.
func (t *tracer) at(step int, w Write, shape outcome.Shape, effect string) outcome.Origin {
	o := outcome.Origin{Shape: shape, Step: t.run.step(step).Route, Worker: w.worker(), Effect: effect}
	if w.IsTimed { // it would belong to whichever step is the last before the sleep
		o.Step = "a timed job"
	}
	if w.Read != "" {
		o.Step = w.Read
		o.Worker = ""
	}
	return o
}
