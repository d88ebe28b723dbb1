package table

// Playing each sequential order of the steps, and of each race.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// learnOrders begins a new library.
func (l *learner) learnOrders() error {
	l.orders = nil
	l.Library = judge.Library{}
	variations := allVariations(l.test.App.Roles())
	if l.test.App.Flow != nil {
		l.Library.FlowSteps = len(l.workload.Outline.Steps)
		variations[0].records.Between = true
	}
	for _, steps := range permutations(len(l.test.App.Requests)) {
		probes, err := l.probeAll(l.workload.Scene(rows.Each(steps)), variations)
		if err != nil {
			return err
		}
		if len(probes) > 0 {
			variations = fewVariations
			reference := referenceOf(rows.InAnyOrder, probes)
			reference.Order = steps
			l.orders = append(l.orders, order{Reference: reference})
		}
	}
	for _, race := range l.workload.Races() {
		if err := l.learnRace(race); err != nil {
			return err
		}
	}
	var references []*judge.Reference
	for _, o := range l.orders {
		references = append(references, o.Reference)
	}
	l.Library.Form = l.Library.Learn(&l.Approvals.Ignored, references...)
	return nil
}

// permutations lists those of so many steps, their own order first.
func permutations(count int) [][]int {
	all := [][]int{nil}
	for next := range count {
		var longer [][]int
		for _, steps := range all {
			for at := len(steps); at >= 0; at-- {
				longer = append(longer, slices.Insert(slices.Clone(steps), at, next))
			}
		}
		all = longer
	}
	return all
}

// learnRace adds the usual order, and those in which the rival comes before the other step, or
// before that step's work in the background.
func (l *learner) learnRace(race outline.Race) error {
	add := func(e rows.Entry, variations []variation) ([]*probe, error) {
		probes, err := l.probeAll(e.Scene, variations)
		if len(probes) > 0 {
			l.orders = append(l.orders, order{referenceOf(e.References.AnyOf, probes), &race})
		}
		return probes, err
	}
	withCalls := slices.Clone(fewVariations)
	for i := range withCalls {
		withCalls[i].records.Calls = true
	}
	overtakes := l.workload.Overtakes(race)
	usual, err := add(overtakes, withCalls)
	if err != nil || len(usual) == 0 {
		return err
	}
	if len(race.WithHandling) > 0 {
		handling := func(s outline.Step) []observed.Call { return s.Handling }
		if _, err := add(overtakes, l.heldAtFirst(usual, race, handling)); err != nil {
			return err
		}
	}
	switch {
	case race.WithBackground.Has(window.Files): // the work may read before its first call
		_, err = add(l.workload.IsOvertaken(race), fewVariations)
	case len(l.workload.Outline.Steps[race.Rival-1].Background) > 0:
		background := func(s outline.Step) []observed.Call { return s.Background }
		_, err = add(overtakes, l.heldAtFirst(usual, race, background))
	}
	return err
}

// heldAtFirst returns the variations of some probes, each with a hold before the first of some
// calls of the step before the rival. Nothing of that work has then happened when the rival runs.
func (l *learner) heldAtFirst(probes []*probe, race outline.Race, callsOf func(outline.Step) []observed.Call) (all []variation) {
	for _, p := range probes {
		steps := outline.Of(p.Observation, l.test.App.Recovery).Steps
		if len(steps) <= race.Rival || len(callsOf(steps[race.Rival-1])) == 0 {
			continue
		}
		hold := callsOf(steps[race.Rival-1])[0].Fault(faults.Stall, faults.Before)
		hold.Span = l.workload.HoldFor(l.workload.Outline.Steps[race.Rival].Lag)
		v := p.variation
		v.records.Calls = false
		v.Holds = []faults.Fault{hold}
		v.usualReplies = repliesOf(p.Observation)
		all = append(all, v)
	}
	return all
}
