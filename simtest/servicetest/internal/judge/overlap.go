package judge

// One rule for two requests that overlap, whether they are copies, neighbours or of two users: the
// answers and the state must be those of a sequential order. A refused request may also be left
// out, like an aborted transaction, if its status asks for a retry or some order gives it that
// status.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// overlap is a run with such requests.
type overlap struct {
	scene.Overlap
	race     *observed.Race
	requests [2]request
	snapshot *outcome.Snapshot
	orders   []*Reference
	// logs is Library.Logs.
	logs []string
	// fromOrders has how the run differs from each order, and fromAlone from the state that each
	// request leaves alone. Neither has what the held call causes by itself, or what may be right.
	fromOrders, fromAlone []outcome.Outcome
	// fromStart has how the run differs from the state before both requests.
	fromStart []outcome.Outcome
}

// ofOverlap takes the differences from the nearest order. It returns those that break the rule,
// each with its anomaly.
func (l *Library) ofOverlap(got *observed.Observation, want scene.References, control Control, all outcome.Outcome) outcome.Outcome {
	o := l.overlapOf(got, want, control)
	isOfOverlap := func(d outcome.Difference) bool {
		return !control.hasHold(d) && !(o.IsContest && control.isUsual(d.Line))
	}
	caused := filter(all, isOfOverlap)
	others := filter(all, func(d outcome.Difference) bool { return !isOfOverlap(d) })
	switch {
	case o.IsControl:
		return slices.Concat(all, o.otherReplies())
	case !o.IsContest && got.Disturbance.IsRealFault:
		return all
	case o.IsContest && !got.Disturbance.HasFault: // the requests have come one after the other
		return tolerated(all)
	case o.IsContest:
		others = filter(others, control.hasHold)
	}
	if o.isAllowedRepeat() {
		return others
	}
	if left, isAborted := o.leftByAborts(); isAborted && len(left) == 0 {
		return o.ofCleanAborts(caused)
	}
	if !o.IsContest && !got.Race.Overlaps() { // the rival has met work in the background
		return all
	}
	if len(caused) == 0 {
		caused = o.otherReplies()
		if o.ensuresOneRecord() {
			return append(tolerated(caused), others...)
		}
	}
	if len(caused) == 0 {
		return others
	}
	return outcome.Of(append(o.explain(caused), others...)...)
}

func (l *Library) overlapOf(got *observed.Observation, want scene.References, control Control) overlap {
	o := overlap{Overlap: *want.Overlap, race: got.Race, snapshot: l.Form.Apply(got.State), logs: l.Logs}
	isOfOverlap := func(d outcome.Difference) bool { return !control.hasHold(d) && !control.doubts(d) }
	for _, r := range l.references[want.AnyOf] {
		if r.Plain.Race == nil {
			continue
		}
		o.orders = append(o.orders, r)
		o.fromOrders = append(o.fromOrders, filter(r.nearestEnd(o.snapshot), isOfOverlap))
		if r.Alone != nil {
			o.fromAlone = append(o.fromAlone, filter(r.Form.Compare(nil, r.Alone, o.snapshot), isOfOverlap))
			o.fromStart = append(o.fromStart, r.Form.Compare(nil, r.Start, o.snapshot))
		}
	}
	for i, s := range got.Race.Requests() {
		o.requests[i] = l.requestOf(s, o.orders, control)
	}
	return o
}

// ofCleanAborts judges a run whose aborted requests have left nothing behind. It takes the
// differences from the nearest order.
func (o overlap) ofCleanAborts(all outcome.Outcome) outcome.Outcome {
	i := slices.IndexFunc(o.requests[:], request.isWronglyRefused)
	if i < 0 || len(all) == 0 {
		return nil
	}
	for k := range all {
		all[k].Anomaly = outcome.PlainOverlap
	}
	refused := o.requests[i]
	why := fmt.Sprintf("  %s gets the status %d, which no order gives it, and which asks for no retry", refused.Name, refused.status())
	all[0].Diff = slices.Insert(slices.Clone(all[0].Diff), 0, why)
	return all
}

// explain gives the differences their anomaly.
func (o overlap) explain(all outcome.Outcome) outcome.Outcome {
	anomaly := o.anomalyOf(all)
	for i := range all {
		all[i].Anomaly = anomaly
	}
	if o.IsContest && anomaly == outcome.SecondSuccess && o.turnsOneAway() {
		all = o.acceptedTwice(all)
	}
	if anomaly == outcome.EffectOfLoser {
		all[0] = o.withLoser(all[0])
	}
	if who := o.orders[0].Rival; who != "" {
		all[0].Diff = slices.Insert(all[0].Diff, 0, "  the rival is "+who)
	}
	return all
}

// anomalyOf is for a run that breaks the rule. It only ranks and names.
func (o overlap) anomalyOf(all outcome.Outcome) outcome.Anomaly {
	hasLoser := o.some(request.hasLost)
	hasRetried := o.some(request.hasRetried)
	switch {
	case hasLoser && (o.exceedsPrize() || o.some(request.isLockedOut) || len(o.spentByAborts()) > 0):
		return outcome.EffectOfLoser
	case !hasLoser && (o.exceedsPrize() || o.areBothToldFirst()):
		return outcome.SecondSuccess
	case slices.ContainsFunc(all, o.isOverwritten):
		return outcome.LostUpdate
	case hasLoser, o.some(o.hasStoodBack), all[0].Anomaly == outcome.PlainOverlap: // the last has only reordered records
		return outcome.PlainOverlap
	case !hasRetried && o.differsInCount(all, +1): // a failed try may leave a record in a log
		return outcome.SecondSuccess
	case o.differsInCount(all, -1), slices.ContainsFunc(all, o.isLostUpdate):
		return outcome.LostUpdate
	case !hasRetried && !o.IsContest && all[0].Kind != outcome.OtherReply: // one user's data is mixed up
		return outcome.LostUpdate
	}
	return outcome.PlainOverlap
}

// areBothToldFirst is for a run without a loser. A new answer may refuse in other words than an
// order does, and a copy may rightly get the answer of the first.
func (o overlap) areBothToldFirst() bool {
	isBySuccess := o.Rival != scene.Itself && !o.some(request.hasNewAnswer) && o.turnsOneAway()
	return o.refusesOne() || isBySuccess
}

// hasStoodBack reports whether a new answer has told a request of a conflict, as "already running"
// does. It has then skipped a write, and has left at most a note, or a record that no order has.
func (o overlap) hasStoodBack(r request) bool {
	left, isKnown := o.without(r.Name)
	isMessage := func(path string) bool { // and no total, which depends on the order
		_, err := strconv.ParseFloat(r.told[path], 64)
		return err != nil || !slices.ContainsFunc(r.turns, func(t turn) bool { return t.told[path] != r.turns[0].told[path] })
	}
	return slices.ContainsFunc(r.newFields(), isMessage) && isKnown && !o.hasWorkIn(left) && o.skipsWrite()
}

// hasWorkIn takes what one request has left.
func (o overlap) hasWorkIn(left outcome.Outcome) bool {
	isUsual := func(r outcome.Record) bool { return agreeOn(o.fromOrders, r, "") }
	return slices.ContainsFunc(left, func(d outcome.Difference) bool {
		isOfFailure := surplusIn(left, d.Source) > 0 && !slices.ContainsFunc(d.Records, isUsual)
		return isWork(d) && !isOfFailure && !isNote(d, o.logs)
	})
}

// skipsWrite reports whether the two requests lack a write that they make in each order.
func (o overlap) skipsWrite() bool {
	made := o.race.Writes(o.race.Calls)
	return !slices.ContainsFunc(o.orders, func(r *Reference) bool {
		usual := r.Plain.Race.Writes(r.Plain.Calls)
		maps.DeleteFunc(usual, func(point string, count int) bool { return count <= made[point] })
		return r.Plain.Calls != nil && len(usual) == 0
	})
}

// refusesOne reports whether each order refuses a request by its status.
func (o overlap) refusesOne() bool {
	return len(o.orders) > 0 && !slices.ContainsFunc(o.orders, func(r *Reference) bool { return r.Plain.Race.Accepted() == 2 })
}

func (o overlap) some(holds func(request) bool) bool {
	return slices.ContainsFunc(o.requests[:], holds)
}

// turnsOneAway reports whether each order tells its second request that it has come too late.
func (o overlap) turnsOneAway() bool {
	return len(o.orders) > 0 && !slices.ContainsFunc(o.orders, func(r *Reference) bool {
		_, second := r.Plain.Race.InOrder()
		isTurnedAway := func(own request) bool { return own.Name == second.Name && own.isTurnedAwayAsSecond() }
		return r.Plain.Race.Accepted() == 2 && !o.some(isTurnedAway)
	})
}

// isOfPrize reports whether a difference is in data that only the first of the two changes. After a
// failure that excludes a log, and a record that no sequential run has, since either may note it.
func (o overlap) isOfPrize(d outcome.Difference) bool {
	isOfSuccess := func(r outcome.Record) bool { return agreeOn(slices.Concat(o.fromOrders, o.fromAlone), r, "") }
	hasFailed := o.some(request.hasLost) || o.some(request.hasRetried)
	isNew := d.Kind == outcome.HasAnother && !d.IsCall && !slices.ContainsFunc(d.Records, isOfSuccess)
	if hasFailed && (isNew || slices.Contains(o.logs, d.Source)) {
		return false
	}
	return isWork(d) && o.some(func(r request) bool { return slices.Contains(r.prize(), d.Source) })
}

// exceedsPrize reports whether that data is as no order leaves it, so that both have had a part.
func (o overlap) exceedsPrize() bool {
	return o.inEachOrder(func(from outcome.Outcome) bool { return slices.ContainsFunc(from, o.isOfPrize) })
}

func (o overlap) inEachOrder(holds func(outcome.Outcome) bool) bool {
	return len(o.fromOrders) > 0 && !slices.ContainsFunc(o.fromOrders, func(from outcome.Outcome) bool { return !holds(from) })
}

// differsInCount reports whether some source has more records than in any order, or with a negative
// sign fewer.
func (o overlap) differsInCount(all outcome.Outcome, sign int) bool {
	return slices.ContainsFunc(all, func(d outcome.Difference) bool {
		return o.inEachOrder(func(from outcome.Outcome) bool { return sign*surplusIn(from, d.Source) > 0 })
	})
}

func surplusIn(all outcome.Outcome, source string) (count int) {
	for _, d := range all {
		for _, r := range d.Records {
			switch {
			case d.Source != source:
			case r.IsExtra():
				count++
			case r.IsMissing():
				count--
			}
		}
	}
	return count
}

// isLostUpdate reports whether the run has changed a record, and has left a field of it as no order
// does, but as one request does alone. If the same field of another record has a value that no
// sequential run has, the other request has put its update there, as with SKIP LOCKED.
func (o overlap) isLostUpdate(d outcome.Difference) bool {
	for _, r := range d.Records {
		if r.Is == 0 || !o.hasChanged(r) {
			continue
		}
		for _, field := range r.Fields {
			if !agreeOn(o.fromOrders, r, field) && agreeOn(o.fromAlone, r, field) && !o.isElsewhere(d.Source, field) {
				return true
			}
		}
	}
	return false
}

// hasChanged reports whether one of the two requests has created or changed a record of the run.
func (o overlap) hasChanged(own outcome.Record) bool {
	isOwn := func(r outcome.Record) bool { return r.Is == own.Is }
	return slices.ContainsFunc(slices.Concat(o.fromStart...), func(d outcome.Difference) bool { return slices.ContainsFunc(d.Records, isOwn) })
}

func (o overlap) isElsewhere(source, field string) bool {
	isNovel := func(r outcome.Record) bool {
		return r.Is != 0 && slices.Contains(r.Fields, field) && !agreeOn(o.fromOrders, r, field) && !agreeOn(o.fromAlone, r, field)
	}
	return slices.ContainsFunc(smallest(o.fromOrders), func(d outcome.Difference) bool {
		return (d.Source == source || !o.haveBothTried(source)) && slices.ContainsFunc(d.Records, isNovel)
	})
}

// agreeOn reports whether one of some comparisons has no difference in a field of the run's record.
func agreeOn(comparisons []outcome.Outcome, own outcome.Record, field string) bool {
	differs := func(r outcome.Record) bool {
		return r.Is == own.Is && (r.IsExtra() || slices.Contains(r.Fields, field))
	}
	return slices.ContainsFunc(comparisons, func(all outcome.Outcome) bool {
		return !slices.ContainsFunc(all, func(d outcome.Difference) bool { return slices.ContainsFunc(d.Records, differs) })
	})
}

// leftByAborts is without for the aborted requests.
func (o overlap) leftByAborts() (left outcome.Outcome, isAborted bool) {
	var aborted []string
	for _, r := range o.requests {
		if r.isAborted() {
			aborted = append(aborted, r.Name)
		}
	}
	return o.without(aborted...)
}

// without compares the run with the state that lacks some of the two requests. It reports false if
// none is named, or if no order shows that state.
func (o overlap) without(names ...string) (left outcome.Outcome, isKnown bool) {
	for _, r := range o.orders {
		first, _ := r.Plain.Race.InOrder()
		var rest *outcome.Snapshot
		switch {
		case len(names) == len(o.requests):
			rest = r.Start
		case len(names) == 1 && names[0] != first.Name:
			rest = r.Alone
		}
		if rest != nil {
			isLeft := func(d outcome.Difference) bool { return !slices.Contains(names, d.Source) }
			return filter(r.Form.Compare(r.Before, rest, o.snapshot), isLeft), true
		}
	}
	return nil, false
}

// spentByAborts returns the calls, the deletions and the amounts that an aborted request has left.
// A mere record may be one of a log. If an order refuses that request too, the prize says more.
func (o overlap) spentByAborts() outcome.Outcome {
	if o.some(request.isTurnedAwayAsSecond) {
		return nil
	}
	left, _ := o.leftByAborts()
	return filter(left, func(d outcome.Difference) bool {
		isSpent := d.IsCall || d.Kind == outcome.HasLost || d.Kind == outcome.Higher || d.Kind == outcome.Lower
		return isSpent && !isNote(d, o.logs)
	})
}

func (o overlap) withLoser(d outcome.Difference) outcome.Difference {
	loser := o.requests[slices.IndexFunc(o.requests[:], request.hasLost)]
	why := loser.Name + " " + outcome.HasHadEffect
	switch spent := o.spentByAborts(); {
	case len(spent) > 0:
		why += ": " + spent.Headline()
	case o.some(request.isLockedOut):
		lockedOut := o.requests[slices.IndexFunc(o.requests[:], request.isLockedOut)]
		why = fmt.Sprintf("%s %s in the end, although each order accepts it", lockedOut.Name, lockedOut.Answer)
	}
	d.Diff = slices.Insert(d.Diff, 0, "  "+why)
	return d
}

// acceptedTwice returns one difference that stands for all, since they follow from it.
func (o overlap) acceptedTwice(all outcome.Outcome) outcome.Outcome {
	held := o.race.Held
	d := outcome.AcceptedTwice.Of(held.Route)
	if o.Rival == "" {
		d = outcome.OtherAnswer.Of(held.Name, "is accepted")
	}
	d.Source = held.Route
	d.Anomaly = outcome.SecondSuccess
	d = d.Because("one after the other, only one of the two is accepted")
	for _, other := range all {
		d.StandsFor = append(d.StandsFor, other.Names()...)
		d.HasWork = d.HasWork || (isWork(other) && !isNote(other, o.logs))
		if len(other.Diff) == 0 && other.Kind != outcome.OtherAnswer {
			d = d.Because(other.Line)
		}
		d.Diff = append(d.Diff, other.Diff...)
	}
	return outcome.Of(d)
}

// otherReplies returns the fields in which the two answers differ from those of the nearest order
// that has the run's state, or else of any order.
func (o overlap) otherReplies() outcome.Outcome {
	nearest := len(smallest(o.fromOrders))
	var all []outcome.Outcome
	for i, order := range o.orders {
		var fields outcome.Outcome
		for _, r := range o.requests {
			for _, field := range r.told.differsFrom(r.toldIn(order)) {
				d := outcome.OtherReply.Of("", field).Because("no order gives " + r.Name + " that answer beside the other one")
				d.Diff = append(d.Diff, r.told.beside(r.toldIn(order), field)...)
				fields = append(fields, d)
			}
		}
		if len(o.fromOrders[i]) == nearest {
			all = append(all, outcome.Of(fields...))
		}
	}
	return smallest(all)
}

// isWork does not hold for an answer, nor for a time that has moved, as a session's last use does.
func isWork(d outcome.Difference) bool {
	return slices.ContainsFunc(d.Records, func(r outcome.Record) bool { return !r.IsOfTimes })
}

func tolerated(all outcome.Outcome) outcome.Outcome {
	for i := range all {
		all[i].Tolerated = outcome.Unserialized
	}
	return all
}

func filter(all outcome.Outcome, keeps func(outcome.Difference) bool) outcome.Outcome {
	return slices.DeleteFunc(slices.Clone(all), func(d outcome.Difference) bool { return !keeps(d) })
}
