package judge

// A run of one version must end as some sequential order of its work does.

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// possibleOrders leaves out those that put a step before one which had its answer by the time that
// the step was first sent.
func (l *Library) possibleOrders(got *observed.Observation, id scene.ID) []*Reference {
	return slices.DeleteFunc(slices.Clone(l.references[id]), func(r *Reference) bool { return !r.isPossible(got) })
}

func (r *Reference) isPossible(got *observed.Observation) bool {
	for i, earlier := range r.Order {
		sent := got.Steps[earlier].Copies[0].Submitted
		wasOver := func(c observed.Copy) bool { return c.IsDone && c.Answered.Event < sent.Event }
		for _, later := range r.Order[i+1:] {
			if slices.ContainsFunc(got.Steps[later].Copies, wasOver) {
				return false
			}
		}
	}
	return true
}

func (l *Library) againstOrders(got *observed.Observation, id scene.ID) outcome.Outcome {
	snapshot := l.Form.Apply(got.State)
	o := l.nearest(got, snapshot, id)
	if len(o) > 0 && l.lacksOnlyAborted(got, snapshot, id) {
		o = nil
	}
	if len(o) > 0 && isInterleaving(snapshot, l.possibleOrders(got, id)) {
		for i := range o {
			o[i].Anomaly = outcome.PlainOverlap
			o[i].Tolerated = outcome.Unserialized
		}
	}
	hasValues := func(d outcome.Difference) bool { return len(d.Diff) > 0 }
	if i, sent := slices.IndexFunc(o, hasValues), len(got.Sent()); i >= 0 && sent < l.FlowSteps {
		o[i].Diff = slices.Insert(o[i].Diff, 0, fmt.Sprintf("  against the reference after %d of its %d steps:", sent, l.FlowSteps))
	}
	explainStatuses(o, got)
	if got.Flow != nil {
		o = slices.DeleteFunc(o, func(d outcome.Difference) bool { return d.Kind == outcome.NotSent })
	}
	o = outcome.Of(append(o, unrecorded(got)...)...)
	isOtherOrder := func(r *Reference) bool { return r.Ends[0].Equal(snapshot) && !r.isPossible(got) }
	if len(o) > 0 && slices.ContainsFunc(l.references[id], isOtherOrder) {
		o[0] = o[0].Because("as if the requests had come in another order")
	}
	return o
}

// lacksOnlyAborted is for independent requests. It reports whether the state is that of an order
// without those that an overlap has got refused, with a status that asks for a retry.
func (l *Library) lacksOnlyAborted(got *observed.Observation, snapshot *outcome.Snapshot, id scene.ID) bool {
	var aborted []string
	for i, s := range got.Sent() {
		overlaps := slices.ContainsFunc(slices.Delete(got.Sent(), i, i+1), func(other observed.Step) bool { return slices.ContainsFunc(other.Copies, s.Copies[0].Overlaps) })
		if overlaps && s.Copies[0].Tries == 1 && observed.AsksForRetry(s.Answer.Refusal) {
			aborted = append(aborted, s.Name)
		}
	}
	survivors := len(got.Steps) - len(aborted)
	return len(aborted) > 0 && !got.Disturbance.IsRealFault && slices.ContainsFunc(l.references[id], func(r *Reference) bool {
		isLeft := func(d outcome.Difference) bool { return !slices.Contains(aborted, d.Source) }
		return r.Order != nil && r.Between[survivors] != nil && len(filter(r.Form.Compare(r.Before, r.Between[survivors], snapshot), isLeft)) == 0
	})
}

// explainStatuses says what the client has really got, if a refusal's status was not on the wire.
func explainStatuses(o outcome.Outcome, got *observed.Observation) {
	for i, d := range o {
		for _, s := range got.Steps {
			isDecoded := s.Answer.Refusal != 0 && s.Reply.Status == http.StatusOK
			if isDecoded && d.Kind == outcome.OtherAnswer && d.Subject == s.Name {
				o[i] = d.Because("the answer is an HTTP 200 with an error, which counts as " + s.Error)
			}
		}
	}
}

// isInterleaving reports whether a state is that of some sequential order, apart from the order of
// appended records. A column counts as such an order only if the sequential orders permute it too.
func isInterleaving(got *outcome.Snapshot, orders []*Reference) bool {
	form := orders[0].Form
	var logs []string
	for _, r := range orders[1:] {
		logs = append(logs, form.Reordered(r.Before, orders[0].Ends[0], r.Ends[0])...)
	}
	if len(logs) == 0 {
		return false
	}
	fitsOne := false
	for _, r := range orders {
		differing := form.Compare(r.Before, r.Ends[0], got).Subjects()
		fits := containsAll(logs, differing) && containsAll(form.Reordered(r.Before, r.Ends[0], got), differing)
		hasItsLogs := !slices.ContainsFunc(differing, func(source string) bool { return slices.Contains(logs, source) })
		if hasItsLogs && !fits { // as when a status contradicts the last entry of its history
			return false
		}
		fitsOne = fitsOne || fits
	}
	return fitsOne
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(one string) bool { return !slices.Contains(all, one) })
}

// nearest compares a flow that has failed with the state after as many steps, since the work of its
// later steps is missing anyway.
func (l *Library) nearest(got *observed.Observation, snapshot *outcome.Snapshot, id scene.ID) outcome.Outcome {
	usual := l.Usual(id)
	sent := len(got.Sent())
	if got.Flow != nil && sent < l.FlowSteps {
		if want := usual.Between[sent]; want != nil {
			return l.Form.Compare(usual.Before, want, snapshot)
		}
	}
	var all []outcome.Outcome
	for _, r := range l.possibleOrders(got, id) {
		all = append(all, r.nearestEnd(snapshot))
	}
	return smallest(all)
}

// MayGoOn reports whether the rest of a flow must end as usual after a race. Orders that leave the
// same records may differ in a cache, so each of those must allow that.
func (l *Library) MayGoOn(got *observed.Observation, id scene.ID) bool {
	alike := slices.DeleteFunc(l.possibleOrders(got, id), func(r *Reference) bool { return !r.MayLeave(got.State) })
	return len(alike) > 0 && !slices.ContainsFunc(alike, func(r *Reference) bool { return !r.EndsAsUsual })
}

// AgainstListedOrder compares a run with the first order, as a test may ask. An old request may
// rightly be refused, and a log may list the requests as they have come.
func (r *Reference) AgainstListedOrder(got *observed.Observation) outcome.Outcome {
	snapshot := r.Form.Apply(got.State)
	logs := r.Form.Reordered(r.Before, r.Ends[0], snapshot)
	return filter(r.nearestEnd(snapshot), func(d outcome.Difference) bool { return isWork(d) && !slices.Contains(logs, d.Source) })
}
