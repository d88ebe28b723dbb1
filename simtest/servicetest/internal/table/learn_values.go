package table

// What the references agree on although their canonical states do not show it: the order of an
// array, the expiry of a key, and that a step replaces a masked value or deletes a key.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// learnAgreed finds the orders of arrays and the expiries that are compared. A few runs can agree
// on those by chance, so it plays further ones if they have agreed on any so far.
func (l *learner) learnAgreed() error {
	if l.usual() == nil {
		return nil
	}
	probes := l.orders[0].probes
	var states [][]outcome.Listing
	for _, o := range l.orders {
		states = append(states, statesOf(o.probes))
	}
	hasOrder := l.Library.Form.LearnOrder(states[0])
	if hasExpiry := l.Library.Form.LearnExpiries(states...); !hasOrder && !hasExpiry {
		return nil
	}
	shuffled := shuffledVariations(l.test.App.Roles())
	all, err := l.probeAll(probes[0].scene, shuffled, slices.Clone(probes)...)
	l.Library.Form.LearnExpiries(append(states, statesOf(all))...)
	if len(all) < len(probes)+len(shuffled)/2 { // too few have ended alike to show an order
		all = nil
	}
	l.Library.Form.LearnOrder(statesOf(all))
	return err
}

func statesOf(probes []*probe) (all []outcome.Listing) {
	for _, p := range probes {
		all = append(all, p.State)
	}
	return all
}

// learnRenewals takes only what a step writes itself, and not what a timer replaces meanwhile.
func (l *learner) learnRenewals(survey *observed.Observation) {
	l.Library.Renewals = map[int][]outcome.Renewal{}
	for i, step := range l.workload.Outline.Steps {
		var courses []outcome.Course
		for _, run := range []*observed.Observation{survey, l.usual().Plain} {
			if before, ok := run.Between[i]; ok {
				courses = append(courses, outcome.Course{Before: before, After: run.After(i), End: run.State})
			}
		}
		renewals := slices.DeleteFunc(l.Library.Form.Renewals(courses...), func(r outcome.Renewal) bool {
			return !slices.ContainsFunc(slices.Concat(step.Handling, step.Background), func(c observed.Call) bool { return mayWriteTo(c, r.Source()) })
		})
		if len(renewals) > 0 {
			l.Library.Renewals[i] = renewals
		}
	}
}

// learnDeletions finds the steps that delete a key with a TTL.
func (l *learner) learnDeletions(survey *observed.Observation) {
	l.Library.Deletions = map[int]map[string]outcome.Deletion{}
	isRevoked := func(r state.Record) bool { return l.omitted.revoked[r.Source] }
	for i := range l.workload.Outline.Steps {
		after := survey.After(i).With(isRevoked)
		deletions := l.Library.Form.Deletions(outcome.Course{Before: survey.Between[i].With(isRevoked), After: after, End: after})
		maps.DeleteFunc(deletions, func(_ string, d outcome.Deletion) bool { return d.Deleted == 0 })
		if len(deletions) > 0 {
			l.Library.Deletions[i] = deletions
		}
	}
}

// mayWriteTo leaves out the calls that a timer makes.
func mayWriteTo(c observed.Call, source string) bool {
	isOpaque := c.Target == "" || c.OnFile != "" // as a script is
	return c.Period == 0 && (c.IsDurable || c.OnFile != "") && (isOpaque || state.IsTarget(source, c.Target))
}
