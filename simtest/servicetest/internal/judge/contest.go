package judge

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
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
	var listed outcome.Outcome
	for _, d := range c.summary() {
		isOfOverlap := got.Disturbance.HasFault && !control.isUsual(d.Line)
		if isOfOverlap && c.isHarm(d) {
			j.End = append(j.End, d)
		} else {
			d.Tolerated = unserialized
			listed = append(listed, d)
		}
	}
	if who := c.orders[0].Rival; len(j.End) > 0 && who != "" {
		j.End[0].Diff = slices.Insert(j.End[0].Diff, 0, "  the rival is "+who)
	}
	if len(j.End) == 0 && len(listed) > 0 {
		j.Course = append(j.Course, listed)
	}
	l.addHang(&j, got, want)
	return j
}

func acceptsBoth(r *Reference) bool { return r.Plain.Race.Accepted() == 2 }

// summary lets a second success stand for all records that follow from it.
func (c contest) summary() outcome.Outcome {
	race := c.got.Race
	if race.Accepted() < 2 || slices.ContainsFunc(c.orders, acceptsBoth) {
		return smallest(c.differences)
	}
	d := outcome.AcceptedTwice.Of(race.Held.Route)
	if c.Rival == "" {
		d = outcome.OtherAnswer.Of(race.Held.Name, "is accepted")
	}
	d.Source = race.Held.Route
	d = d.Because("one after the other, only one of the two is accepted")
	for _, other := range smallest(c.differences) {
		d.Diff = append(d.Diff, other.Diff...)
	}
	return outcome.Of(d)
}

func (c contest) isHarm(d outcome.Difference) bool {
	isWritten := func(target string) bool { return target == "" || state.IsTarget(d.Source, target) }
	switch {
	case c.got.Race.Accepted() < 2:
		return false
	case !slices.ContainsFunc(c.orders, acceptsBoth):
		return true
	case d.IsCall || !slices.ContainsFunc(c.Written, isWritten) || c.hasRetry():
		return false
	case d.Kind == outcome.HasLost: // each order deletes one record, and the run both
		return c.inEachOrder(d)
	case d.Kind == outcome.Repeats:
		return c.Rival == scene.Itself && c.inEachOrder(d)
	case d.Kind == outcome.HasAnother && d.Records[0].IsExtra(): // a form refuses with a page, too
		return c.inEachOrder(d) && c.someOrderHas(d.Records[0])
	}
	return slices.ContainsFunc(d.Records, c.isLostUpdate)
}

// hasRetry reports whether a failed try may have left records, which other rows judge.
func (c contest) hasRetry() bool {
	return c.got.Race.Held.Copies[0].Tries+c.got.Race.Rival.Copies[0].Tries > 2
}

func (c contest) inEachOrder(d outcome.Difference) bool {
	isAlike := func(other outcome.Difference) bool { return other.Source == d.Source && other.Kind == d.Kind }
	return !slices.ContainsFunc(c.differences, func(o outcome.Outcome) bool { return !slices.ContainsFunc(o, isAlike) })
}

func (c contest) someOrderHas(r outcome.Record) bool {
	return slices.ContainsFunc(c.differences, func(o outcome.Outcome) bool { return recordIn(o, r) == nil })
}

// isLostUpdate reports whether a field is as no order leaves it, but as one request alone does.
func (c contest) isLostUpdate(r outcome.Record) bool {
	return r.Is != 0 && slices.ContainsFunc(r.Fields, func(field string) bool {
		agrees := func(o outcome.Outcome) bool {
			other := recordIn(o, r)
			return other == nil || (!other.IsExtra() && !slices.Contains(other.Fields, field))
		}
		agreesHalfway := func(order *Reference) bool {
			alone := order.halfway()
			return alone != nil && agrees(order.Form.Compare(nil, alone, c.snapshot))
		}
		return !slices.ContainsFunc(c.differences, agrees) && slices.ContainsFunc(c.orders, agreesHalfway)
	})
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

// halfway returns the state between the two requests of an order, or nil.
func (r *Reference) halfway() *outcome.Snapshot {
	last := 0
	for steps := range r.Between {
		last = max(last, steps)
	}
	return r.Between[last]
}
