package servicetest

// The rows of a deploy. Each way to roll out is run at rest between any two steps, and in flight at
// each call.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

const deployAtOnce, deploySideBySide, rolledBack = "deploy at once", "deploy side by side", "rollback"

// strategy is a way to get from one version to the other.
type strategy struct {
	name, window string
	// stages has one that is under test, which is atFault here.
	stages []stage
	// surge has the programs that get a second replica.
	surge []string
	// effort is 0 if the strategy stops nothing, and so can meet no work in flight.
	effort crashtable.Effort
}

// deploy is the part of a script that names the versions.
type deploy struct {
	strategy
	// first is the version that makes the state.
	first version
	// repeated is the step that is sent on both sides of the deploy, counted from 1, or 0.
	repeated  int
	isControl bool
}

// strategies takes the programs that are deployed, and those of them that can run beside their old
// version.
func strategies(roles, stateless []string) []strategy {
	replace := func(after int, stops, starts []string, migrates bool) stage {
		return stage{after: after, stops: stops, starts: starts, migrates: migrates, cause: injection.Rollout}
	}
	all := []strategy{{
		name: crashtable.DeployScene, window: deployAtOnce, effort: crashtable.KillingDeploys,
		stages: []stage{replace(atFault, roles, roles, true)},
	}}
	for i := range roles {
		first, rest := roles[i:i+1], slices.Concat(roles[:i], roles[i+1:])
		if len(rest) > 0 {
			all = append(all, strategy{
				name: crashtable.DeployScene + "-" + roles[i] + "-first", window: deploySideBySide, effort: crashtable.Deploys,
				stages: []stage{replace(atFault, first, first, true), replace(atEnd, rest, rest, false)},
			})
		}
	}
	if len(stateless) > 0 {
		var second []string
		for _, role := range stateless {
			second = append(second, role+"-2")
		}
		all = append(all, strategy{
			name: crashtable.DeployScene + "-beside", window: deploySideBySide, surge: stateless,
			stages: []stage{replace(atFault, nil, second, true), replace(atEnd, slices.Concat(roles, second), roles, false)},
		})
	}
	back := stage{after: atFault, stops: roles, starts: roles, to: old, cause: injection.Rollback}
	return append(all, strategy{
		name: crashtable.DeployScene + "-and-roll-back", window: rolledBack, effort: crashtable.KillingDeploys,
		stages: []stage{replace(0, roles, roles, true), back},
	})
}

// at returns the deploy whose stage under test follows so many requests.
func (s strategy) at(after int) *deploy {
	s.stages = slices.Clone(s.stages)
	s.stages[s.tested()].after = after
	return &deploy{strategy: s, first: old}
}

// tested returns the index of the stage under test.
func (s strategy) tested() int {
	if s.window == rolledBack {
		return 1
	}
	return 0
}

// control returns the deploy that stays with the version from before the stage under test.
func (d deploy) control() *deploy {
	unchanged := old
	if d.tested() > 0 {
		unchanged = current
	}
	d.stages = slices.Clone(d.stages)
	for i := d.tested(); i < len(d.stages); i++ {
		d.stages[i].to = unchanged
	}
	d.isControl = true
	return &d
}

// alone is a deploy that never happens.
func alone(v version) *deploy { return &deploy{first: v} }

// script returns the workload of a deploy: the steps that both versions accept.
func (p *deployPlan) script(d *deploy) script {
	s := script{ops: inSequence(p.steps), isPaced: true, isCut: p.isCut, deploy: d}
	if d.repeated > 0 {
		s.ops = slices.Insert(s.ops, d.repeated, copyOf(d.repeated-1, afterLast))
	}
	return s
}

// rests lists the values of stage.after at which no work is in flight.
func (p *deployPlan) rests() (all []int) {
	for after := range p.steps + 1 {
		all = append(all, after)
	}
	if p.endsAsleep {
		all = append(all, atEnd)
	}
	return all
}

func restName(after int) string {
	switch after {
	case 0:
		return "-before-the-flow"
	case atEnd:
		return "-after-the-flow"
	}
	return fmt.Sprint("-after-step-", after)
}

// scripts returns none for a nil plan.
func (p *deployPlan) scripts() (all []script) {
	if p == nil {
		return nil
	}
	for _, s := range p.strategies {
		for _, after := range p.rests() {
			all = append(all, p.script(s.at(after)).named(s.name+restName(after), s.window))
		}
		for _, step := range p.repeatable {
			if s.window != deploySideBySide {
				again := s.at(step)
				again.repeated = step
				all = append(all, p.script(again).named(s.name+restName(step)+"-and-repeat-it", s.window))
			}
		}
		if s.effort != 0 {
			all = append(all, p.script(s.at(atFault)).named(s.name+"-in-flight", s.window))
		}
	}
	return all
}

// adapted returns a service with the processes of the deploy.
func (d *deploy) adapted(s Service) Service {
	s = s.withOldPrograms()
	s.Replicas = map[string]int{}
	for _, role := range d.surge {
		s.Replicas[role] = 2
	}
	return s
}

// deploySpans cover each step with its work in the background, if the deploy is yet to come.
func (d *serviceDriver) deploySpans() (spans []crashtable.Span) {
	if len(d.stages) == 0 || d.stages[0].after != atFault {
		return nil
	}
	from := d.begun
	if d.script.deploy.tested() > 0 && len(d.sentSteps()) > 0 { // it follows the rollout
		from = d.until(from)
	}
	for ; from.Event < d.idle.Event; from = d.until(from) {
		spans = append(spans, d.ofWorkers(from, d.until(from), func(s *crashtable.Span) {
			s.Later = true
			s.Effort = d.script.deploy.effort
		})...)
	}
	return spans
}
