package judge

// Harm that leaves no record, and that a retry or a restart overcomes. It fails only a test that
// claims to be well-behaved.

import (
	"maps"
	"net/http"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Manners returns that harm of a run. replicas is the largest number that a program has.
func (l *Library) Manners(got *observed.Observation, want scene.References, replicas int) (all []history.Harm) {
	orders := l.references[want.AnyOf]
	if len(orders) == 0 || !got.IsComplete() || got.HasRefusedKey() {
		return nil
	}
	add := func(outcome, what string, evidence ...history.Moment) {
		all = append(all, history.Harm{Outcome: outcome, Breaks: history.Behaves, Subject: outcome, What: what, Evidence: evidence})
	}
	for _, what := range slices.Sorted(maps.Keys(got.Held)) {
		if got.Held[what] > replicas*usuallyHeld(orders, what) && !got.Disturbance.Hangs {
			add(history.Retains, "an idle connection still has "+what+" when the run has settled")
		}
	}
	if got.Disturbance.IsRealFault || len(got.Disturbance.Declined) > 0 {
		return all
	}
	if call := got.Deadlock; call != nil {
		add(history.Deadlocks, call.Point+" ends in a deadlock, without any fault", call.At)
		return all
	}
	for i, s := range got.Steps {
		errsInOrder := func(r *Reference) bool {
			return i < len(r.Plain.Steps) && slices.ContainsFunc(r.Plain.Steps[i].Copies, hasErred)
		}
		isOvercome := func(c observed.Copy) bool { return hasErred(c) && c.Status != http.StatusInternalServerError }
		if k := slices.IndexFunc(s.Copies, isOvercome); k >= 0 && isMereOverlap(got) && !slices.ContainsFunc(orders, errsInOrder) {
			add(history.Errs, s.Route+" gets "+serverErrorOf(s)+" merely because other work overlaps it", s.Copies[k].Submitted, s.Copies[k].Answered)
		}
	}
	return all
}

// usuallyHeld lets a program keep a lock for good, as a leader does. A transaction that a request
// leaves open is harm in the references too.
func usuallyHeld(orders []*Reference, what string) (count int) {
	for _, r := range orders {
		count = max(count, r.Plain.HeldBefore[what])
		if what != state.OpenTransaction {
			count = max(count, r.Plain.Held[what])
		}
	}
	return count
}

func serverErrorOf(s observed.Step) string {
	if s.IsDecoded {
		return "an internal error"
	}
	return "the status 500"
}

func hasErred(c observed.Copy) bool { return c.HasErred }

// isMereOverlap reports whether two pieces of work have overlapped, and no client has hung up.
func isMereOverlap(got *observed.Observation) bool {
	var copies []observed.Copy
	for _, s := range got.Steps {
		copies = append(copies, s.Copies...)
	}
	if got.Race != nil {
		return !got.Race.HasGoneOn // then it has been judged by the orders of that race
	}
	overlaps := false
	for i, c := range copies {
		if c.GivesUp {
			return false
		}
		overlaps = overlaps || slices.ContainsFunc(copies[:i], c.Overlaps)
	}
	return overlaps
}
