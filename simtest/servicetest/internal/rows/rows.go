// Package rows writes the scenes of an application's table, and says which calls of each get which
// faults. Kept plans name these scenes, so a scene must keep its name and its actions.
package rows

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// The rows that the table of an endpoint has too.
const (
	AtStartUp    = "at start-up"
	SentAgain    = "sent again"
	TwoAtOnce    = "two at once"
	AfterFailure = "after a failure"
)

// The references that every application can have.
const (
	// InAnyOrder sends each step once.
	InAnyOrder scene.ID = "in any order"
	// WithCaches is the scene of the cold cache, without its evictions.
	WithCaches scene.ID = "with caches"
)

const clientHangsUp = "client hangs up"

// InOrder is the scene that sends each step once, as the test lists them.
const InOrder = "in-order"

// FirstStart is the scene of the row AtStartUp, if the other scenes skip the first start.
const FirstStart = "first-start"

// Entry is a scene with its place in the table.
type Entry struct {
	scene.Scene
	Listed crashtable.Scene
	// Staging says what a stall of the scene is for.
	Staging crashtable.Staging
	// MaxHold is that of crashtable.Run.
	MaxHold time.Duration
	// IsUnlisted says that the scene is known to pass, so that it runs only in a given plan.
	IsUnlisted bool
	// Duties has the reactions that the last request of a checkup needs.
	Duties []observed.Duty
	// targets select the calls that get faults.
	targets []target
}

// Workload is what the scenes of an application follow from.
type Workload struct {
	App player.Application
	// Outline is empty until the first run has shown it.
	Outline outline.Outline
	// HasHosts includes mail servers.
	HasHosts, SetupOnce bool
}

func (w Workload) hasFlow() bool { return w.App.Flow != nil }

func (w Workload) steps() int { return max(len(w.App.Requests), len(w.Outline.Steps)) }

// Scene returns the one that takes some actions, and sends every step in the end, as its
// references do.
func (w Workload) Scene(actions scene.Actions) scene.Scene {
	s := scene.Scene{Actions: actions, References: scene.References{AnyOf: InAnyOrder}}
	if w.hasFlow() {
		s.Client = scene.Client{IsPaced: true, AwaitsRecovery: true}
	} else if !actions.Has(scene.End) {
		s.Actions = w.complete(actions)
	}
	return s
}

// Paced is Scene, but gives independent requests the time for their work too.
func (w Workload) Paced(actions scene.Actions) scene.Scene {
	s := w.Scene(actions)
	s.Client.IsPaced = true
	return s
}

// complete adds the requests that are missing. For a sender that sends once, it drops the copies.
func (w Workload) complete(actions scene.Actions) (all scene.Actions) {
	sent := map[int]bool{}
	for i, a := range slices.Concat(actions, inSequence(len(w.App.Requests))) {
		isCopy := a.Kind == scene.Send && sent[a.Step]
		if !isCopy || (i < len(actions) && !w.App.SendsOnce) {
			all = append(all, a)
		}
		sent[a.Step] = sent[a.Step] || a.Kind == scene.Send
	}
	return all
}

// Each sends some steps, one after the other.
func Each(steps []int) (all scene.Actions) {
	for _, step := range steps {
		all = append(all, scene.Action{Step: step})
	}
	return all
}

func inSequence(steps int) (all scene.Actions) {
	for step := range steps {
		all = append(all, scene.Action{Step: step})
	}
	return all
}

func entry(name, row string, s scene.Scene, targets ...target) Entry {
	return Entry{Scene: s, Listed: crashtable.Scene{Name: name, Windows: []string{row}, Start: crashtable.Resumed}, targets: targets}
}

// Generated returns the entry of a plan that lists its own workload, or names no scene.
func (w Workload) Generated(actions scene.Actions) Entry {
	if w.hasFlow() {
		actions = nil
	}
	return entry(crashtable.Generated, "", w.Scene(actions))
}

// Entries lists the scenes that have only today's version.
func (w Workload) Entries() []Entry {
	all := []Entry{w.inOrder()}
	if !w.hasFlow() {
		all = append(all, w.mixturesOfRequests()...)
	} else if !w.App.SendsOnce {
		all = append(all, w.copiesOfSteps()...)
	}
	if w.HasHosts {
		all = append(all, w.hostFails())
	}
	if w.steps() > 0 {
		all = append(all, w.hangsUp())
	}
	for _, race := range w.Races() {
		all = append(all, w.Meet(race).Entries()...)
	}
	if w.hasJobs() {
		all = append(all, w.racingJobs())
	}
	if w.hasFlow() && !w.App.Sticky {
		all = append(all, w.acrossReplicas()...)
	}
	if len(w.App.Caches) > 0 {
		all = append(all, w.coldCache())
	}
	if w.SetupOnce {
		first := entry(FirstStart, AtStartUp, w.Scene(inSequence(w.steps())), startUp)
		first.Listed.Start = crashtable.Fresh
		all = append(all, first)
	}
	return all
}

// RowOf returns the row of a program's own calls.
func RowOf(role string) string { return "in " + role }

func (w Workload) inOrder() Entry {
	e := entry(InOrder, "", w.Scene(inSequence(w.steps())))
	e.References.Schedules = InAnyOrder
	e.Listed.Windows = nil
	for _, role := range w.App.Roles() {
		e.Listed.Windows = append(e.Listed.Windows, RowOf(role))
	}
	// Each line gets its faults once first, so that a table which is cut short has seen every line.
	e.targets = append(e.targets, byProgram(wholeWorkload(0, crashtable.Span{})))
	if !w.SetupOnce {
		e.Listed.Windows = append(e.Listed.Windows, AtStartUp)
		e.targets = append(e.targets, startUp)
	}
	e.targets = append(e.targets, byProgram(everyStep))
	return e
}

func (w Workload) hostFails() Entry {
	actions := scene.Actions{{Kind: scene.Decline}}
	for step := range w.steps() {
		actions = append(actions, scene.Action{Step: step, IsDeclined: true})
	}
	return entry("host-fails", AfterFailure, w.Scene(actions), wholeWorkload(0, crashtable.Span{Repeats: true}))
}

func (w Workload) hangsUp() Entry {
	e := entry("hangs-up", clientHangsUp, w.Scene(inSequence(w.steps())), eachHandling)
	e.Client.HangsUp = true
	e.Staging = crashtable.ForHangUp
	return e
}

// Reordered returns the scene that sends independent requests in another order, and must end as the
// listed order does.
func (w Workload) Reordered(order []int) Entry {
	e := entry("in-order", "in another order", w.Scene(Each(order)))
	e.References.IsReordered = true
	var numbers []string
	for _, step := range order {
		e.Listed.Name += fmt.Sprint("-", step+1)
		numbers = append(numbers, fmt.Sprint(step+1))
	}
	e.Listed.Note = "The requests came in the order " + strings.Join(numbers, ", ") + ". Service.OrderIndependent says that this must not matter."
	return e
}

// WarmCache returns the scene of WithCaches. Only a repeat may read what a step has cached.
func (w Workload) WarmCache() scene.Scene {
	if w.App.SendsOnce {
		return w.Scene(inSequence(w.steps()))
	}
	return w.Scene(withRepeats(w.steps()))
}

// coldCache relies on the rule that a cache may lose its keys at any time.
func (w Workload) coldCache() Entry {
	e := entry("cold-cache", "with a cold cache", w.evicting(w.WarmCache().Actions))
	e.References.Replies = WithCaches
	return e
}

// WithoutCaches returns the scene of the steps in their order, in which each request misses.
func (w Workload) WithoutCaches() scene.Scene { return w.evicting(inSequence(w.steps())) }

func (w Workload) evicting(sends scene.Actions) scene.Scene {
	evict := scene.Action{Kind: scene.Evict}
	actions := scene.Actions{evict}
	for _, send := range sends {
		actions = append(actions, send, evict)
	}
	return w.Scene(actions)
}

// Grammar has no fields for a flow, whose scenes repeat each step.
func (w Workload) Grammar() crashtable.Grammar {
	if w.hasFlow() {
		return crashtable.Grammar{Name: "send"}
	}
	replicas := 1
	for _, r := range w.App.Requests {
		replicas = max(replicas, w.App.Replicas[r.Host()])
	}
	g := traffic.Grammar(len(w.App.Requests), replicas, w.HasHosts)
	g.Fields[0].Relative = false // the requests differ, so any may come first
	return g
}
