package judge

// A random value or a time that every reference replaces in a step must not outlive that step.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// notRenewed is for a run that ends as its reference does. It needs the states between the steps.
func (l *Library) notRenewed(got *observed.Observation, id scene.ID) outcome.Outcome {
	if len(l.Renewals) == 0 || !l.isInOrder(got, id) {
		return nil
	}
	var all []outcome.Difference
	for step, renewals := range l.Renewals {
		if before, ok := got.Between[step]; ok {
			all = append(all, l.Form.NotRenewed(renewals, before, got.State)...)
		}
	}
	// A program that goes on after a failed write may mean it: the time of a last visit and that of
	// a revocation look alike.
	for i, d := range all {
		if d.KeepsOldTime() && HasGoneOn(got) {
			all[i].Tolerated = outcome.Uncompared
		}
	}
	return outcome.Of(all...)
}

// HasGoneOn reports whether a call has gone wrong, and yet no process was hit and no step retried.
func HasGoneOn(got *observed.Observation) bool {
	return got.Disturbance.IsRealFault && !isInterrupted(got)
}

// isInOrder reports whether a run has sent all steps one after the other, as its first reference
// has.
func (l *Library) isInOrder(got *observed.Observation, id scene.ID) bool {
	usual := l.Usual(id)
	sent := got.Sent()
	for i := 1; i < len(sent); i++ {
		if sent[i].Copies[0].Submitted.Event < sent[i-1].Answered().Event {
			return false
		}
	}
	overlaps := func(s observed.Step) bool { return slices.ContainsFunc(s.Copies[1:], s.Copies[0].Overlaps) }
	return got.Race == nil && usual.Plain.Race == nil && len(sent) == len(usual.Plain.Sent()) && !slices.ContainsFunc(sent, overlaps)
}

// ChangesMaskedValue reports whether the reference moves a time or replaces a random value that was
// stored before it began.
func (r *Reference) ChangesMaskedValue() bool {
	movesTime := func(d outcome.Difference) bool { return d.Kind == outcome.Later || d.Kind == outcome.Earlier }
	whole := outcome.Course{Before: r.Plain.Before, After: r.Plain.State, End: r.Plain.State}
	isRandom := func(r outcome.Renewal) bool { return !r.IsTime }
	return slices.ContainsFunc(r.Form.Compare(nil, r.Before, r.Ends[0]), movesTime) || slices.ContainsFunc(r.Form.Renewals(whole), isRandom)
}
