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
	case got.HasRefusedKey():
		o, others = nil, nil
	case len(o) > 0:
		others = slices.DeleteFunc(others, func(d outcome.Difference) bool { return d.Kind != outcome.NotSettled })
	case got.Flow == nil:
		common := l.VersionsForm.CommonTo(slices.Concat(l.Volatile, leftOut, changed), deploys...)
		o = common.Compare(old.Before, references, got.State)
		common.TolerateMigrated(o, got.Deploy.Upgrades)
		if len(o) == 0 && !m.IsControl {
			o = l.novelValues(got, m, common, deploys)
		}
		if len(o) == 0 { // or else the answers may only follow from the state
			o = l.otherReads(got, m)
		}
	}
	for _, d := range slices.Concat(reusedKeys(got)...) {
		if !l.Usual(m.Alone[1]).Plain.ReusesKeyIn(d.Subject) { // or else other rows tell it
			others = append(others, d)
		}
	}
	return outcome.Of(append(o, others...)...), changed
}

// novelValues looks at the fields that the versions write differently. A repeat that neither
// version acts on must change nothing across a deploy either. A step that a deploy interrupts may
// rightly be done in part by each version, so its value cannot be judged.
func (l *Library) novelValues(got *observed.Observation, m *scene.Mixture, common *outcome.Common, deploys []outcome.Listing) outcome.Outcome {
	if len(m.InFlight) > 0 {
		novel := common.Novel(append(l.statesNamed(m.Alone), deploys...), got.State)
		for i := range novel {
			novel[i].Tolerated = outcome.Uncompared
		}
		return novel
	}
	once, twice := l.statesNamed(m.Once), l.statesNamed(m.Alone)
	if len(m.Once) == 0 || len(once) < len(m.Once) {
		return nil
	}
	var repeated []string
	for version := range twice {
		repeated = append(repeated, l.VersionsForm.CommonTo(nil, once[version], twice[version]).Fields()...)
	}
	return filter(common.Novel(once, got.State), func(d outcome.Difference) bool { return !slices.Contains(repeated, d.Subject) })
}

// statesNamed leaves out the scenes without a reference.
func (l *Library) statesNamed(ids []scene.ID) (states []outcome.Listing) {
	for _, id := range ids {
		if r := l.Usual(id); r != nil {
			states = append(states, r.Plain.State)
		}
	}
	return states
}

// otherReads returns the fields in which a read is answered otherwise than by each version alone.
// A flow may poll, so only the last read of a route between two steps counts.
func (l *Library) otherReads(got *observed.Observation, m *scene.Mixture) (all outcome.Outcome) {
	last := func(run *observed.Observation, like observed.Step) reply {
		for _, read := range slices.Backward(run.Reads) {
			if read.Route == like.Route && read.Place.Step == like.Place.Step && read.Reply.Status != 0 {
				return l.fieldsOf(read)
			}
		}
		return nil
	}
	for _, read := range got.Reads {
		told, old, current := last(got, read), last(l.Usual(m.Alone[0]).Plain, read), last(l.Usual(m.Alone[1]).Plain, read)
		if told == nil || old == nil || current == nil {
			continue
		}
		for _, path := range told.differsFrom(old) {
			isAgreed := old[path] != "" && old[path] == current[path]
			isRandom := outcome.IsMasked(old[path]) && told[path] != "" && len(told[path]) >= len(old[path])
			if isAgreed && !isRandom && !l.isUnsteady(read, path) {
				d := outcome.WrongAnswer.Of(read.Route, path)
				d.Diff = told.beside(old, path)
				all = append(all, d.Because("each version alone gives the first answer"))
			}
		}
	}
	return outcome.Of(all...)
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
