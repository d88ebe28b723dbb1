package judge

// A deploy between two steps must leave what both versions leave alone. A deploy during a step must
// leave what the deploys just before and just after that step both leave.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// againstMixture takes the fields that the control run has changed. For the control run itself, it
// returns them. Both runs leave those fields out, so that a difference has the same words in both.
func (l *Library) againstMixture(got *observed.Observation, m *scene.Mixture, leftOut []string) (_ outcome.Outcome, changed []string) {
	deploys, controls := l.statesOf(m, got.Deploy.InFlight)
	references := deploys
	if m.IsControl {
		references = controls
		changed = l.VersionsForm.CommonTo(nil, controls[0], got.State).Fields()
	}
	old := l.Usual(m.Alone[0]).Plain
	others := unrecorded(got)
	// What a refused step or a failed flow would have done is missing anyway.
	o := refusals(got, old)
	switch {
	case len(o) > 0:
		others = slices.DeleteFunc(others, func(d outcome.Difference) bool { return d.Kind != outcome.NotSettled })
	case got.Flow == nil:
		common := l.VersionsForm.CommonTo(slices.Concat(l.Volatile, leftOut, changed), deploys...)
		o = common.Compare(old.Before, references, got.State)
		common.TolerateMigrated(o, got.Deploy.Upgrades)
	}
	for _, source := range got.ReusedKeys {
		if !slices.Contains(l.Usual(m.Alone[1]).Plain.ReusedKeys, source) { // or else other rows tell it
			others = append(others, outcome.ReusesKey.Of(source))
		}
	}
	return outcome.Of(append(o, others...)...), changed
}

// statesOf returns the references of a run, and those of its control. If a deploy between steps has
// none, its own scene says why.
func (l *Library) statesOf(m *scene.Mixture, inFlight int) (deploys, controls []outcome.Listing) {
	stateOf := func(id scene.ID) outcome.Listing { return l.Usual(id).Plain.State }
	if inFlight < len(m.InFlight) {
		for _, near := range m.InFlight[inFlight] {
			if l.Usual(near.Deploy) != nil && l.Usual(near.Control) != nil {
				deploys = append(deploys, stateOf(near.Deploy))
				controls = append(controls, stateOf(near.Control))
			}
		}
	}
	if len(deploys) > 1 {
		return deploys, controls
	}
	return []outcome.Listing{stateOf(m.Alone[0]), stateOf(m.Alone[1])}, []outcome.Listing{stateOf(m.Unchanged)}
}

// refusals returns the steps that have ended with an error, and with another answer than usual.
func refusals(got, usual *observed.Observation) (all outcome.Outcome) {
	for i, s := range got.Steps[:min(len(got.Steps), len(usual.Sent()))] {
		if s.Error != "" && s.Answer != usual.Steps[i].Answer {
			d := outcome.OtherAnswer.Of(s.Name, s.Answer.String()).Because(clip.To(s.Error, 200))
			d.Class = outcome.Failed
			all = append(all, d)
		}
	}
	return all
}
