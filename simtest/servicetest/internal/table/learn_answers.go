package table

// Which numbers in answers are times or counts of requests. A run that differs from the plain one
// in nothing else shows each.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// eachAnswer calls learn for each request that a run shares with the plain one.
func (l *learner) eachAnswer(run *observed.Observation, learn func(usual, other observed.Step)) {
	others := slices.Concat(run.Steps, run.Reads)
	for _, s := range slices.Concat(l.usual().Plain.Steps, l.usual().Plain.Reads) {
		if i := slices.IndexFunc(others, func(other observed.Step) bool { return other.Place == s.Place && other.Route == s.Route }); i >= 0 {
			learn(s, others[i])
		}
	}
}

// learnTimed finds the numbers that are other ones in the slow survey, or if calls take longer.
func (l *learner) learnTimed(survey *observed.Observation) error {
	l.Library.Timed = map[string]bool{}
	if l.usual() == nil {
		return nil
	}
	for _, name := range l.Library.VaryingFields(l.usual()) { // the fewer runs of a race may agree on it by chance
		l.Library.Timed[name] = true
	}
	l.eachAnswer(survey, l.Library.LearnTimed)
	if !slices.ContainsFunc(slices.Concat(survey.Steps, survey.Reads), l.Library.HasNumber) {
		return nil
	}
	s := l.orders[0].probes[0].scene
	v := plain
	v.records.Calls = true
	quick, err := l.probeOnce(s, v)
	if err != nil {
		return err
	}
	v = plain
	v.Holds = l.briefHolds(quick.Observation)
	slow, err := l.probeOnce(s, v)
	if err == nil && slow.IsComplete() && l.usual().MayLeave(slow.State) {
		l.eachAnswer(slow.Observation, l.Library.LearnTimed)
	}
	return err
}

// briefHolds delays the first calls during each request whose answer has a number.
func (l *learner) briefHolds(run *observed.Observation) (holds []faults.Fault) {
	const span, maxCalls = 20 * time.Millisecond, 8
	for _, s := range slices.Concat(run.Steps, run.Reads) {
		if !l.Library.HasNumber(s) {
			continue
		}
		calls := slices.DeleteFunc(slices.Clone(run.Calls), func(c observed.Call) bool {
			return !s.IsDuring(c) || c.Process != s.Role || (len(c.Uses) == 0 && !c.IsToHost()) || c.OnFile != ""
		})
		for _, c := range calls[:min(len(calls), maxCalls)] {
			hold := c.Fault(faults.Stall, faults.Before)
			hold.Span = span
			holds = append(holds, hold)
		}
	}
	return holds
}

// learnCounts reads the repeats that leave no more than a note of their request.
func (l *learner) learnCounts() {
	isWork := func(d outcome.Difference) bool { return !slices.Contains(l.Library.Logs, d.Source) }
	for step, task := range l.work.Steps {
		id, _ := l.workload.Repeat(step)
		twice := l.Library.Usual(id)
		if twice == nil || slices.ContainsFunc(task.Twice, isWork) {
			continue
		}
		l.eachAnswer(twice.Plain, func(usual, later observed.Step) {
			if later.Again != nil {
				later.Reply = *later.Again
			}
			l.Library.LearnCounts(usual, later)
		})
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
	if len(l.Library.ChangedNumbers(twice.Steps[step], againIn(twice))) == 0 {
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
