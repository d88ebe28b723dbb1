package table

// What the references agree on although their canonical states do not show it: the order of an
// array, the expiry of a key, that a step replaces a masked value, and which numbers in answers are
// times.

import (
	"cmp"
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

// mayWriteTo leaves out the calls that a timer makes.
func mayWriteTo(c observed.Call, source string) bool {
	isOpaque := c.Target == "" || c.OnFile != "" // as a script is
	return c.Period == 0 && (c.IsDurable || c.OnFile != "") && (isOpaque || state.IsTarget(source, c.Target))
}

// learnTimed finds the numbers in answers that are other ones in the slow survey.
func (l *learner) learnTimed(survey *observed.Observation) {
	l.Library.Timed = map[string]bool{}
	if l.usual() == nil {
		return
	}
	slow := slices.Concat(survey.Steps, survey.Reads)
	for _, s := range slices.Concat(l.usual().Plain.Steps, l.usual().Plain.Reads) {
		if i := slices.IndexFunc(slow, func(other observed.Step) bool { return other.Place == s.Place && other.Route == s.Route }); i >= 0 {
			l.Library.LearnTimed(s, slow[i])
		}
	}
}

// learnCountdown takes a run that sends a step twice. If the copy is told another number, a later
// copy shows whether that is the time left, or what the first copy has left, such as a stock.
func (l *learner) learnCountdown(twice *probe, step int) error {
	againIn := func(p *probe) observed.Step {
		s := p.Steps[step]
		s.Reply = *s.Again
		return s
	}
	if !l.Library.DiffersInNumber(twice.Steps[step], againIn(twice)) {
		return nil
	}
	v := plain
	v.waits = cmp.Or(l.maxWait, l.test.App.Recovery)
	later, err := l.probeOnce(twice.scene, v)
	if err == nil && step < len(later.Steps) && later.Steps[step].Again != nil {
		l.Library.LearnTimed(againIn(twice), againIn(later))
	}
	return err
}
