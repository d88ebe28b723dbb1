package origin

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Names that agree with the harm. A lost write may leave a record too many, and a step that was
// refused outright has no crash window.

// harm is the items of one run that have the same origin.
type harm struct {
	*tracer
	items  []*item
	origin outcome.Origin
	// owner is the index of the origin's step, which has the task.
	owner int
	step  *Step
	task  Task
	// records has the items of that step itself that a record shows.
	records []*item
}

func (t *tracer) harmsOf(items []*item) (all []harm) {
	for _, first := range items {
		if slices.ContainsFunc(all, func(h harm) bool { return slices.Contains(h.items, first) }) {
			continue
		}
		h := harm{tracer: t, origin: first.Origin, owner: first.owner, step: t.run.step(first.owner), task: t.task(first.owner)}
		h.items = filter(items, func(it *item) bool { return it.Origin == h.origin && it.owner == h.owner })
		h.records = filter(h.items, func(it *item) bool { return it.record != nil && it.step == h.owner })
		all = append(all, h)
	}
	return all
}

func (t *tracer) refine(items []*item) {
	for _, it := range items {
		it.Coarse = it.Origin
		it.Code = it.write.Code
		if it.record != nil && it.record.IsExtra() && !it.record.Expires && t.usuallyExpires(it.source()) && !t.ending.Cause().IsDeploy() {
			it.Origin = t.at(it.owner, it.write, outcome.NeverExpires, it.source())
		}
	}
	for _, h := range t.harmsOf(items) {
		origin := h.refined()
		for _, it := range h.items {
			it.Origin = origin
		}
	}
	for _, h := range t.harmsOf(items) {
		facts := h.facts()
		sites := h.sites(lookUp(classes, facts))
		mayCountTries := h.mayOnlyCountTries()
		for _, it := range h.items {
			it.classify(facts)
			it.Weight = h.weightOf(it)
			it.Sites = sites
			it.IsUpdate = h.isUpdate()
			it.isCompleted = h.isCompleted()
			it.MayCountTries = mayCountTries
			if h.isPlainRepeat(it) && !h.step.HasKey && !h.undoesLaterStep(it) {
				it.Collective = outcome.PlainRepeats
			}
		}
	}
}

// usuallyExpires does not hold for a pattern that also has keys without an expiry, unless a step
// replaces those by ones that expire.
func (t *tracer) usuallyExpires(source string) bool {
	hasOthers := func(task Task) bool {
		return task.count(source, func(r outcome.Record) bool { return !r.Expires && !(r.IsExtra() && task.made(source) > 0) }) > 0
	}
	return slices.Contains(t.work.Expiring, source) && !slices.ContainsFunc(t.work.Steps, hasOthers)
}

func (h harm) refined() outcome.Origin {
	o := h.origin
	isOfCopies := h.step.Copies > 1 && slices.Contains(h.task.Twice.Subjects(), o.Effect) && !h.isOfIgnoredError()
	switch hung := h.hungStep(); {
	case hung != "" && (h.needsNoFault() || o.Shape == outcome.Resent):
		return outcome.Origin{Shape: outcome.Unrecorded, Step: hung, Effect: outcome.NoAnswer.Of(hung).Line}
	case isOfCopies && h.needsNoFault() && !h.step.IsResent && !h.step.IsBroken && h.lostAmount() != "":
		return outcome.Origin{Shape: outcome.Races, Step: h.step.Route, Rival: itself, Effect: h.lostAmount()}
	case isOfCopies && (o.Shape == outcome.Duplicates || o.Shape == outcome.Alters || (h.isLoss() && h.effectIsAll(h.isSurplus))):
		return outcome.Origin{Shape: outcome.Resent, Step: h.step.Route, Effect: o.Effect}
	case o.Step == outcome.TheStart && h.isOfFailedRead():
		o.Step = h.run.FailedRead
		o.Worker = ""
	case o.Shape == outcome.Alters && h.effectIsAll(isExtra):
		return withExtra(o, o.Effect)
	case h.refusal() != nil && !h.needsNoFault() && o.Shape != outcome.MeetsVersion && all(h.records, h.isUndeleted) && h.isHalfDone():
		return outcome.Origin{Shape: outcome.StopsWithExtra, Step: h.step.Route, Effect: h.records[0].source()}
	case !h.isLoss():
	case h.refusal() != nil && h.step.isRefusedOutright() && !h.isHalfDone():
		return h.unrecorded(h.owner, h.refusal())
	case o.Worker != "" && state.HostOf(o.Effect) != "" && !h.followsClaim() && !slices.ContainsFunc(h.ofEffect(), isExtra):
		o.Shape = outcome.Loses // the worker may have run to its end, and given up on purpose
	case slices.ContainsFunc(h.ofEffect(), isExtra) && !slices.ContainsFunc(h.ofEffect(), isMissing):
		return withExtra(o, o.Effect)
	case len(h.ofEffect()) == 0 && slices.ContainsFunc(h.records, isExtra): // a retry has made up for the loss
		extra := h.worstExtra()
		o.Worker = h.writeOf(extra).worker()
		return withExtra(o, extra.source())
	}
	return o
}

// worstExtra prefers a surplus record to a call that any second try makes.
func (h harm) worstExtra() *item {
	extras := filter(h.records, isExtra)
	if i := slices.IndexFunc(extras, func(it *item) bool { return !h.isCallOfRepeat(it) }); i >= 0 {
		return extras[i]
	}
	return extras[0]
}

// lostAmount returns the source of a number that two copies in a row change twice, and that this
// run has changed only once. It is "" if there is none.
func (h harm) lostAmount() string {
	for _, d := range h.task.Twice {
		if (d.Kind == outcome.Higher || d.Kind == outcome.Lower) && !slices.Contains(h.ending.Outcome.Subjects(), d.Source) {
			return d.Source
		}
	}
	return ""
}

func withExtra(o outcome.Origin, source string) outcome.Origin {
	o.Effect = source
	if o.Shape == outcome.Stops {
		o.Shape = outcome.StopsWithExtra
	} else {
		o.Shape = outcome.LeavesExtra
	}
	return o
}

func (h harm) isLoss() bool {
	return h.origin.Shape == outcome.Stops || h.origin.Shape == outcome.Loses
}

func (h harm) isOfIgnoredError() bool {
	return all(h.records, func(it *item) bool { return h.isBeyondRepeat(h.owner, it) })
}

func (h harm) needsNoFault() bool { return all(h.items, h.hasNoFault) }

// hungStep returns the route of the first step that never gets an answer, or "".
func (h harm) hungStep() string {
	isOfHang := func(d outcome.Difference) bool { return d.IsOfHang && d.Kind != outcome.NoAnswer }
	i := slices.IndexFunc(h.run.Steps, func(s Step) bool { return s.IsBroken && !s.IsAccepted && !s.IsRefused })
	if i < 0 || !slices.ContainsFunc(h.ending.Outcome, isOfHang) {
		return ""
	}
	return h.run.Steps[i].Route
}

// followsClaim takes a worker's first write for a claim if the worker usually writes to the same
// target again, and has not done so in this run.
func (h harm) followsClaim() bool {
	writes := slices.DeleteFunc(slices.Clone(h.task.Writes), func(w Write) bool { return !w.InBackground || w.Role != h.origin.Worker })
	if len(writes) == 0 || writes[0].Store == "" {
		return false
	}
	return slices.ContainsFunc(writes[1:], func(w Write) bool { return w.Target == writes[0].Target && h.surplus(h.owner, w, false) < 0 })
}

func (h harm) ofEffect() []*item {
	return filter(h.records, func(it *item) bool { return it.source() == h.origin.Effect })
}

func (h harm) effectIsAll(holds func(*item) bool) bool { return all(h.ofEffect(), holds) }

// all is false for no items.
func all(items []*item, holds func(*item) bool) bool {
	return len(items) > 0 && len(filter(items, holds)) == len(items)
}

func isExtra(it *item) bool   { return it.record.IsExtra() }
func isMissing(it *item) bool { return it.record.IsMissing() }
func isChanged(it *item) bool { return !it.record.IsExtra() && !it.record.IsMissing() }
