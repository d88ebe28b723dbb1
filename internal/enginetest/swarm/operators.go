package swarm

// What operators do. Remove and the rollback of a takeover belong to a group's life, in groups.go.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func (d *draw) drawOperators() {
	var steps []scenarios.Step
	d.each(oneOf(d, 2, 4, 8), "action", func(int) { steps = append(steps, d.action()...) })
	if len(steps) == 0 {
		return
	}
	operator := scenarios.Process{Name: "operator", Options: d.processOptions(engine.Options{ConsumerGroup: "operators"}), Steps: steps}
	d.addVisitor(operator)
	if d.has("two operators at once") {
		operator.Name, operator.Steps = "operator-2", slices.Clone(steps)
		d.addVisitor(operator)
	}
}

// action returns the steps of one action, or none.
func (d *draw) action() []scenarios.Step {
	var verbs []scenarios.Verb
	for _, verb := range []scenarios.Verb{
		scenarios.Retry, scenarios.RetryAll, scenarios.Skip, scenarios.Dismiss, scenarios.DismissAll, scenarios.Pause,
	} {
		if d.isOn(string(verb)) {
			verbs = append(verbs, verb)
		}
	}
	if len(verbs) == 0 || len(d.scopes) == 0 {
		return nil
	}
	on := oneOf(d, d.scopes...)
	s := scenarios.Step{At: d.moment() + d.moment(), Do: oneOf(d, verbs...), Group: on.group, Topic: on.topic, Nth: oneOf(d, 0, 0, 1, 4)}
	d.used[string(s.Do)] = true
	s.DryRun = d.random.IntN(10) == 0
	d.drawTransaction(&s)
	if s.Do == scenarios.RetryAll || s.Do == scenarios.DismissAll {
		vary(d, "filters", &s.ErrorContains, "", "DECLINED", "worker_lost", "no such error")
		vary(d, "filters", &s.OrderingKey, "", "ada", "bob")
	}
	if s.Do != scenarios.Pause {
		vary(d, "repeated actions", &s.Again, time.Millisecond, d.unit, 3*d.unit)
	}
	switch s.Do {
	case scenarios.Retry:
		s.Fenced = d.random.IntN(3) > 0
		s.State = oneOf(d, operate.Failed, operate.Failed, operate.Pending)
	case scenarios.Skip:
		s.State = operate.Pending
		s.IfItFails = d.random.IntN(3) > 0
	case scenarios.RetryAll:
		s.State = oneOf(d, "", operate.Failed, operate.Skipped, operate.Retrying)
		s.Topic = oneOf(d, s.Topic, "")
	case scenarios.DismissAll:
		s.Topic = oneOf(d, s.Topic, "")
	case scenarios.Pause:
		if d.used["Replaces"] { // to resume a replaced group is a rollback
			return nil
		}
		resume := scenarios.Step{At: s.At + oneOf(d, 0, 2*d.unit, 15*d.unit), Do: scenarios.Resume, Group: s.Group, Topic: s.Topic}
		return []scenarios.Step{s, resume}
	}
	if state, isEnd := endedBy[s.Do]; isEnd && d.has("an action that is undone") {
		retry := scenarios.Step{At: s.At + oneOf(d, 0, 2*d.unit, 15*d.unit), Do: scenarios.RetryAll, Group: s.Group, Topic: s.Topic, State: state}
		return []scenarios.Step{s, retry}
	}
	return []scenarios.Step{s}
}

// endedBy has the state in which an action leaves a delivery that it ends.
var endedBy = map[scenarios.Verb]operate.State{
	scenarios.Skip: operate.Skipped, scenarios.Dismiss: operate.Dismissed, scenarios.DismissAll: operate.Dismissed,
}
