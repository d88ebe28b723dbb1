package swarm

// The lives of groups: their replicas start, leave, are deployed anew, are taken over, or retire.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// scope is a group's subscription to a topic, on which an operator can act.
type scope struct{ group, topic string }

// release is a version of a group's program.
type release struct {
	options  engine.Options
	policies map[string]engine.SubscribeOptions // by topic
	smooth   bool
	jobs     []scenarios.Job
}

func (d *draw) drawGroups() {
	names := []string{"billing", "shipping", "audit"}
	d.each(oneOf(d, 1, 1, 2, 2, 3), "group", func(i int) { d.drawGroup(names[i], i == 0) })
}

func (d *draw) drawGroup(name string, isFirst bool) {
	r := release{options: d.groupOptions(name), policies: map[string]engine.SubscribeOptions{}}
	r.smooth = !isFirst && d.random.IntN(2) == 0
	for i, topic := range d.topics {
		if isFirst || i == 0 || d.random.IntN(2) == 0 {
			r.policies[topic] = d.withPolicy(d.rule())
			d.scopes = append(d.scopes, scope{name, topic})
		}
	}
	if isFirst && d.has("Schedule") {
		r.jobs = []scenarios.Job{d.job()}
		if other := d.job(); other.Topic != r.jobs[0].Topic && d.has("two periodic jobs") {
			r.jobs = append(r.jobs, other)
		}
	}
	var from time.Duration
	vary(d, "a late group", &from, d.moment(), d.moment(), (busy+5)*d.unit)
	change := from + d.unit + d.moment()
	overlap := oneOf(d, -8*d.unit, 0, 3*d.unit, lasts*d.unit)
	switch {
	case len(d.workload.Fleet) > 3: // each process costs its polls
		d.deploy(r, "", from, 0)
	case d.has("Replaces"):
		d.drawTakeover(r, from, change)
	case d.has("Version"):
		d.deploy(r, "", from, max(from+d.unit, change+overlap))
		d.drawUpgrade(r, change)
	case d.has("a retired group"):
		d.used["Remove"] = true
		d.deploy(r, "", from, change)
		d.operate(name, onEachTopic(r, scenarios.Remove, change+oneOf(d, d.unit, 2*d.lease)))
	case d.has("a restart of the group"):
		d.deploy(r, "", from, max(from+d.unit, change+overlap))
		d.deploy(r, "b", change, 0)
	default:
		d.deploy(r, "", from, 0)
	}
}

// drawUpgrade deploys a higher Version with another policy, and may roll it back.
func (d *draw) drawUpgrade(old release, at time.Duration) {
	next := release{options: d.groupOptions(old.options.ConsumerGroup), policies: maps.Clone(old.policies), smooth: old.smooth, jobs: old.jobs}
	for _, topic := range d.topics {
		if policy, ok := old.policies[topic]; ok {
			policy.Version++
			next.policies[topic] = d.withPolicy(policy)
		}
	}
	if !d.has("a rollback") {
		d.deploy(next, "v", at, 0)
		return
	}
	back := at + oneOf(d, 2*d.unit, 10*d.unit)
	d.deploy(next, "v", at, back)
	d.deploy(old, "r", back, 0)
}

// drawTakeover follows the manual's steps for replacing a group, up to a drawn one.
func (d *draw) drawTakeover(old release, from, at time.Duration) {
	next := d.successorOf(old)
	replaced := release{options: old.options, policies: next.policies}
	settled := at + 4*d.poll + d.lease
	var steps []scenarios.Step
	switch {
	case d.has("a second takeover"):
		d.deploy(old, "", from, 0)
		d.deploy(next, "", at, 0)
		d.deploy(d.successorOf(next), "", settled, 0)
	case d.has("a rollback"):
		d.deploy(old, "", from, 0)
		d.deploy(next, "", at, settled)
		steps = onEachTopic(replaced, scenarios.Resume, settled+d.lease)
		if d.has("Remove") {
			steps = append(steps, onEachTopic(next, scenarios.Remove, settled+2*d.lease)...)
		}
	case d.has("Remove"):
		d.deploy(old, "", from, at+oneOf(d, 0, 4*d.unit))
		d.deploy(next, "", at, 0)
		steps = onEachTopic(replaced, scenarios.Remove, settled)
	default:
		d.deploy(old, "", from, oneOf(d, 0, at, settled))
		d.deploy(next, "", at, 0)
	}
	d.operate(old.options.ConsumerGroup, steps)
}

// onEachTopic returns an operator's action on each subscription of a release.
func onEachTopic(r release, do scenarios.Verb, at time.Duration) (steps []scenarios.Step) {
	for _, topic := range slices.Sorted(maps.Keys(r.policies)) {
		steps = append(steps, scenarios.Step{At: at, Do: do, Group: r.options.ConsumerGroup, Topic: topic})
	}
	return steps
}

// operate adds the operator of a group's life, if that has steps.
func (d *draw) operate(group string, steps []scenarios.Step) {
	if steps != nil {
		d.addVisitor(scenarios.Process{Name: group + "-operator", Options: d.processOptions(engine.Options{ConsumerGroup: "operators"}), Steps: steps})
	}
}

// successorOf returns a group that replaces another, in all of its topics or in the first.
func (d *draw) successorOf(old release) release {
	name := old.options.ConsumerGroup
	next := release{options: d.groupOptions(name + "2"), policies: map[string]engine.SubscribeOptions{}, smooth: old.smooth}
	for _, topic := range slices.Sorted(maps.Keys(old.policies)) {
		if len(next.policies) == 0 || d.random.IntN(3) > 0 {
			rule := d.rule()
			rule.Replaces = name
			next.policies[topic] = d.withPolicy(rule)
			d.scopes = append(d.scopes, scope{next.options.ConsumerGroup, topic})
		}
	}
	return next
}

// deploy adds the replicas of a release. They close at until, unless that is zero.
func (d *draw) deploy(r release, label string, from, until time.Duration) {
	count := oneOf(d, 1, 1, 2, 2, 3)
	switch {
	case len(d.workload.Fleet) > 1:
		count = oneOf(d, 1, 1, 1, 2)
	case d.isOn("replicas"):
		count = max(count, 2)
	}
	for i := range count {
		p := scenarios.Process{
			Name: fmt.Sprintf("%s-%s%d", r.options.ConsumerGroup, label, i+1), Options: d.processOptions(r.options), From: from,
		}
		for n, topic := range slices.Sorted(maps.Keys(r.policies)) {
			if i == 0 || n == 0 || !d.has("a replica without a topic") {
				p.Subscriptions = append(p.Subscriptions, d.subscription(topic, r.policies[topic]))
				p.Subscriptions[len(p.Subscriptions)-1].Smooth = r.smooth
			}
		}
		p.Jobs = r.jobs
		d.drawComingAndGoing(&p, i > 0, until)
		d.add(p)
	}
}

// drawComingAndGoing lets a replica leave for a while. A spare one may also start late, or close.
func (d *draw) drawComingAndGoing(p *scenarios.Process, isSpare bool, until time.Duration) {
	if isSpare {
		latest := cmp.Or(until, d.workload.CloseAt)
		vary(d, "a late replica", &p.From, p.From+d.moment())
		vary(d, "Close", &until, min(latest, p.From+d.moment()+time.Millisecond))
	}
	if d.has("Unsubscribe") {
		p.Steps = append(p.Steps, scenarios.Step{At: p.From + d.moment(), Do: scenarios.Resubscribe, Span: oneOf(d, 0, d.unit, d.lease)})
	}
	if until > 0 && until < d.workload.CloseAt {
		p.Steps = append(p.Steps, scenarios.Step{At: until, Do: scenarios.Close, Span: oneOf(d, 0, time.Millisecond, 2*d.unit)})
	}
}
