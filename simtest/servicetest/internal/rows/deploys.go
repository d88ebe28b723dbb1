package rows

// The rows of a deploy. Each strategy is run between any two steps, and in flight at each call.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Deploys is what the scenes with two versions follow from.
type Deploys struct {
	Workload
	// Old is the outline of the old version.
	Old outline.Outline
	// Steps counts the first ones, which both versions answer alike. IsCut says that the flow goes
	// on after those.
	Steps int
	IsCut bool
	// Repeatable lists the steps that a client may send again, counted from 1.
	Repeatable []int
}

// Strategies lists those that the programs allow.
func (d Deploys) Strategies() []Strategy {
	roles := d.App.DeployedRoles()
	hasDisk := func(role string) bool { return d.Outline.WritesFiles(role) || d.Old.WritesFiles(role) }
	all := strategies(roles, slices.DeleteFunc(slices.Clone(roles), hasDisk))
	if d.App.Migrates() && hasDisk(roles[0]) { // the migration needs that disk
		return slices.DeleteFunc(all, func(s Strategy) bool { return s.migratesOn() != roles[0] })
	}
	return all
}

// Position is where a scene has the stage under test.
type Position struct {
	name string
	when scene.Timing
	// steps counts the requests before it. repeated is the step that is sent on both sides of it,
	// counted from 1, or 0.
	steps, repeated int
	// detour is set if the versions take each other's work.
	detour *detour
}

// BetweenSteps lists the positions at which no work is in flight. The index of each is the number
// of steps before it. One more follows if the flow ends with a long sleep.
func (d Deploys) BetweenSteps() []Position {
	all := []Position{{name: "-before-the-flow"}}
	for steps := 1; steps <= d.Steps; steps++ {
		all = append(all, Position{name: fmt.Sprint("-after-step-", steps), steps: steps})
	}
	if !d.IsCut && d.Outline.SleepsAfter(d.Steps) {
		all = append(all, Position{name: "-after-the-flow", when: scene.AtEnd, steps: d.Steps})
	}
	return all
}

// Alone returns the reference of one version. repeated is a step to send twice, counted from 1, or
// 0.
func (d Deploys) Alone(v scene.Version, repeated int) (scene.ID, scene.Scene) {
	actions := inSequence(d.Steps)
	if repeated > 0 {
		actions = withCopy(d.Steps, repeated-1, scene.InTurn)
	}
	if d.IsCut {
		actions = append(actions, scene.Action{Kind: scene.End, Step: d.Steps})
	}
	s := d.Paced(actions)
	s.Client.AwaitsRecovery = true
	s.Versions = &scene.Versions{First: v}
	s.References = scene.References{}
	return AloneID(v, repeated), s
}

// AloneID returns the first result of Alone.
func AloneID(v scene.Version, repeated int) scene.ID {
	return scene.ID(fmt.Sprint(v, " alone, repeating step ", repeated))
}

func (d Deploys) sceneOf(strategy Strategy, at Position) scene.Scene {
	deploy := func(when scene.Timing, stages ...scene.Stage) (all scene.Actions) {
		for _, stage := range stages {
			all = append(all, scene.Action{Kind: scene.Deploy, When: when, Stage: stage})
		}
		return all
	}
	_, s := d.Alone(scene.Old, at.repeated)
	s.Versions.Surge = strategy.surge
	s.Actions = slices.Concat(
		deploy(scene.InTurn, strategy.before...),
		s.Actions[:at.steps],
		deploy(at.when, strategy.tested),
		s.Actions[at.steps:],
		deploy(scene.AtEnd, strategy.after...),
	)
	if at.detour != nil {
		at.detour.apply(&s)
		d.handWorkOver(&s)
	}
	return s
}

// ID names the entry as a reference.
func (e Entry) ID() scene.ID { return scene.ID(e.Listed.Name) }

// At returns the scene of a strategy, and its control.
func (d Deploys) At(strategy Strategy, at Position) (deploy, control Entry) {
	mixture := scene.Mixture{
		Alone:     []scene.ID{AloneID(scene.Old, at.repeated), AloneID(scene.Current, at.repeated)},
		Unchanged: AloneID(strategy.From(), at.repeated),
	}
	name := strategy.name + at.name
	control = Entry{Scene: d.sceneOf(strategy.control(), at), Listed: crashtable.Scene{Name: name + "-unchanged", IsControl: true}}
	deploy = Entry{Scene: d.sceneOf(strategy, at), Listed: crashtable.Scene{Name: name, Windows: []string{strategy.row}, Control: control.Listed.Name}}
	if at.when == scene.AtFault {
		mixture.InFlight = d.nearestPositions(strategy)
		deploy.targets = []target{strategy.everyCall}
	}
	if at.repeated > 0 {
		mixture.Once = []scene.ID{AloneID(scene.Old, 0), AloneID(scene.Current, 0)}
		for _, near := range d.BetweenSteps()[at.repeated-1 : at.repeated+1] {
			mixture.Once = append(mixture.Once, scene.ID(strategy.name+near.name))
		}
	}
	deploy.References.Mixture = new(mixture)
	mixture.IsControl = true
	control.References.Mixture = &mixture
	return deploy, control
}

// nearestPositions returns scene.Mixture.InFlight.
func (d Deploys) nearestPositions(strategy Strategy) (all [][]scene.Controlled) {
	var between []scene.Controlled
	for _, at := range d.BetweenSteps() {
		deploy, control := d.At(strategy, at)
		between = append(between, scene.Controlled{Deploy: deploy.ID(), Control: control.ID()})
	}
	for sent := range d.Steps + 1 {
		last := sent
		if d.Outline.SleepsAfter(sent) { // the work that follows the step may come after the next position
			last++
		}
		all = append(all, between[max(0, sent-1):min(last+1, len(between))])
	}
	return all
}

// Entries lists the scenes, each followed by its control.
func (d Deploys) Entries() (all []Entry) {
	for _, strategy := range d.Strategies() {
		positions := d.BetweenSteps()
		for _, step := range d.Repeatable {
			if len(strategy.after) == 0 || len(strategy.surge) > 0 { // the copy is sure to reach the other version
				positions = append(positions, Position{name: positions[step].name + "-and-repeat-it", steps: step, repeated: step})
			}
		}
		if len(strategy.surge) > 0 {
			positions = append(positions, d.acrossVersions()...)
		}
		if strategy.MeetsWork() {
			positions = append(positions, Position{name: "-in-flight", when: scene.AtFault})
		}
		for _, at := range positions {
			deploy, control := d.At(strategy, at)
			all = append(all, deploy, control)
		}
	}
	return all
}

// everyCall is the target of a deploy in flight.
func (s Strategy) everyCall(b baseline) []crashtable.Span {
	from := b.Begun
	if len(s.before) > 0 && len(b.Sent()) > 0 { // it follows the rollout
		from = b.until(from)
	}
	return b.stepsFrom(from, s.effort)
}
