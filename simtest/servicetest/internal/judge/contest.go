package judge

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Two users rarely need serializable results: both may get the same position in a list, or miss a
// cache. So a contest has only two kinds of harm, and its other differences are listed.

const unserialized = "two overlapping requests can leave what neither order of them leaves in"

// contest has a run, and how it differs from each order.
type contest struct {
	*scene.Contest
	got         *observed.Observation
	snapshot    *outcome.Snapshot
	orders      []*Reference
	differences []outcome.Outcome
}

func (l *Library) ofContest(got *observed.Observation, want scene.References, control Control) (j Judgement) {
	c := contest{Contest: want.Contest, got: got, snapshot: l.Form.Apply(got.State), orders: l.references[want.AnyOf]}
	for _, r := range c.orders {
		c.differences = append(c.differences, r.nearestEnd(c.snapshot))
	}
	all := smallest(c.differences)
	harms := c.harms(all)
	if got.Disturbance.HasFault { // or else the requests have not overlapped
		j.End = slices.DeleteFunc(harms, func(d outcome.Difference) bool { return control.isUsual(d.Line) })
	} else if len(harms) > 0 {
		all = harms
	}
	switch who := c.orders[0].Rival; {
	case len(j.End) > 0 && who != "":
		j.End[0].Diff = slices.Insert(j.End[0].Diff, 0, "  the rival is "+who)
	case len(j.End) == 0 && len(all) > 0:
		for i := range all {
			all[i].Tolerated = unserialized
		}
		j.Course = append(j.Course, all)
	}
	l.addHang(&j, got, want)
	return j
}

// harms takes the differences from the nearest order.
func (c contest) harms(all outcome.Outcome) outcome.Outcome {
	race := c.got.Race
	switch {
	case race.Accepted() < 2:
		return nil
	case c.acceptsMore(all):
		return c.secondSuccess(all)
	case race.Held.Copies[0].Tries+race.Rival.Copies[0].Tries > 2: // other rows judge what a failed try leaves
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(d outcome.Difference) bool {
		isWritten := func(target string) bool { return target == "" || state.IsTarget(d.Source, target) }
		isDoneTwice := c.Rival == scene.Itself && d.Kind == outcome.Repeats
		isLost := slices.ContainsFunc(d.Records, c.isLostUpdate) && !c.hasStoodBack(isWritten)
		return d.IsCall || !slices.ContainsFunc(c.Written, isWritten) || !(isDoneTwice || isLost)
	})
}

// hasStoodBack reports whether one request has left the writes to some data to the other, as when
// it joins a refresh that is under way. It then has no update that could be lost. A request whose
// write has matched nothing has stood back only if it tells its client so.
func (c contest) hasStoodBack(isTarget func(string) bool) bool {
	isTried := func(call observed.Call) bool {
		return (call.Writes || call.MayWrite) && call.Backend != faultspec.Network && isTarget(call.Target)
	}
	isStored := func(call observed.Call) bool { return call.IsDurable && isTarget(call.Target) }
	race := c.got.Race
	isToldSo := !c.isUsualAnswer(race.Held) || !c.isUsualAnswer(race.Rival)
	return c.areOfOneRequest(isTried) || (isToldSo && c.areOfOneRequest(isStored))
}

// areOfOneRequest reports whether the two requests have made some calls of a kind, but no more than
// the first request of an order makes alone.
func (c contest) areOfOneRequest(isOfKind func(observed.Call) bool) bool {
	count := func(calls []observed.Call, from, to history.Moment) (n int) {
		for _, call := range calls {
			if from.Event < call.Event && call.Event < to.Event && isOfKind(call) {
				n++
			}
		}
		return n
	}
	race := c.got.Race
	made := count(race.Calls, race.Held.Released(), race.Ended())
	return made > 0 && slices.ContainsFunc(c.orders, func(r *Reference) bool {
		first := r.Plain.Race.Held
		return made <= count(r.Plain.Calls, first.Released(), first.Answered())
	})
}

func (c contest) isUsualAnswer(s observed.Step) bool {
	return slices.ContainsFunc(c.orders, func(r *Reference) bool {
		return areToldAlike(s, r.Plain.Race.Held) || areToldAlike(s, r.Plain.Race.Rival)
	})
}

// areToldAlike allows that two successes differ in their tokens and names, which seldom changes
// their length.
func areToldAlike(a, b observed.Step) bool {
	return a.Reply.Status == b.Reply.Status && len(observed.ContentOf(a.Reply)) == len(observed.ContentOf(b.Reply))
}

// acceptsMore is for a run whose two statuses are a success. If the orders refuse with a page or a
// redirect, only the data can show that this run has not.
func (c contest) acceptsMore(all outcome.Outcome) bool {
	hasDoneMore := slices.ContainsFunc(all, func(d outcome.Difference) bool { return d.Kind == outcome.HasAnother || d.Kind == outcome.HasLost })
	acceptsBoth := func(r *Reference) bool {
		return r.Plain.Race.Accepted() == 2 && !(hasDoneMore && c.Rival == scene.AnotherUser && r.turnsSecondAway())
	}
	return !slices.ContainsFunc(c.orders, acceptsBoth)
}

// turnsSecondAway reports whether the second request of an order gets another answer than the
// first, and stores nothing. One that is merely ignored may have been taken for a retry.
func (r *Reference) turnsSecondAway() bool {
	first, second := r.Plain.Race.Held, r.Plain.Race.Rival
	stores := func(c observed.Call) bool {
		return c.IsDurable && second.Released().Event < c.Event && c.Event < second.Answered().Event
	}
	return !areToldAlike(first, second) && !slices.ContainsFunc(r.Plain.Calls, stores)
}

// secondSuccess stands for all differences that follow from it.
func (c contest) secondSuccess(all outcome.Outcome) outcome.Outcome {
	held := c.got.Race.Held
	d := outcome.AcceptedTwice.Of(held.Route)
	if c.Rival == "" {
		d = outcome.OtherAnswer.Of(held.Name, "is accepted")
	}
	d.Source = held.Route
	d = d.Because("one after the other, only one of the two is accepted")
	for _, other := range all {
		if len(other.Diff) == 0 && other.Kind != outcome.OtherAnswer {
			d = d.Because(other.Line)
		}
		d.Diff = append(d.Diff, other.Diff...)
	}
	return outcome.Of(d)
}

// isLostUpdate reports whether the run has changed a record, and has left a field of it as no order
// does, but as one request alone does.
func (c contest) isLostUpdate(r outcome.Record) bool {
	before, alone := c.earlierStates()
	if r.Is == 0 || recordIn(before, r) == nil {
		return false
	}
	return slices.ContainsFunc(r.Fields, func(field string) bool {
		agrees := func(o outcome.Outcome) bool {
			other := recordIn(o, r)
			return other == nil || (!other.IsExtra() && !slices.Contains(other.Fields, field))
		}
		return !slices.ContainsFunc(c.differences, agrees) && slices.ContainsFunc(alone, agrees)
	})
}

// earlierStates compares the run with the state before both requests, and with that between the two
// in each order. A rival is no step, so an order that begins with it has only the latter.
func (c contest) earlierStates() (before outcome.Outcome, alone []outcome.Outcome) {
	race := c.got.Race
	steps := min(race.Held.Place.Step, race.Rival.Place.Step)
	for _, r := range c.orders {
		if halfway := cmp.Or(r.Between[steps+1], r.Between[steps]); halfway != nil {
			alone = append(alone, r.Form.Compare(nil, halfway, c.snapshot))
		}
		if r.Between[steps+1] != nil && r.Between[steps] != nil {
			before = r.Form.Compare(nil, r.Between[steps], c.snapshot)
		}
	}
	return before, alone
}

// recordIn returns how a record of the run differs in another comparison, or nil if it does not.
func recordIn(o outcome.Outcome, r outcome.Record) *outcome.Record {
	for _, d := range o {
		if i := slices.IndexFunc(d.Records, func(other outcome.Record) bool { return other.Is == r.Is }); i >= 0 {
			return &d.Records[i]
		}
	}
	return nil
}
