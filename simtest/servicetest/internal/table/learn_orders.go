package table

// Playing each sequential order of the steps, and of each race.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// learnOrders begins a new library.
func (l *learner) learnOrders() error {
	l.orders = nil
	l.discarded = nil
	l.startSamples = nil
	l.Library = judge.Library{Hangs: judge.Hangs{}}
	variations := l.variationsOfOrders()
	if l.test.App.Flow != nil {
		l.Library.FlowSteps = len(l.workload.Outline.Steps)
	}
	for _, steps := range permutations(len(l.test.App.Requests)) {
		probes, err := l.probeAll(l.workload.Scene(rows.Each(steps)), variations)
		if err != nil {
			return err
		}
		if len(probes) > 0 {
			if i := slices.IndexFunc(probes, func(p *probe) bool { return p.numbers == player.GapAtRequests }); i >= 0 {
				l.workload.Outline.AddRenumbered(probes[i].Observation)
			}
			if i := slices.IndexFunc(probes, func(p *probe) bool { return p.axis == outcome.Random }); i >= 0 {
				l.workload.Outline.AddReseeded(probes[i].Observation)
			}
			if len(l.orders) == 0 {
				l.startSamples = l.samplesOfStart(probes)
			}
			variations = variations[:len(fewVariations)]
			o := orderOf(rows.InAnyOrder, probes)
			o.Order = steps
			l.orders = append(l.orders, o)
		}
	}
	for _, race := range l.workload.Races() {
		orders, err := l.ordersOfNeighbours(race)
		if err != nil {
			return err
		}
		l.orders = append(l.orders, orders...)
	}
	l.Library.Form = l.Library.Learn(&l.Approvals.Ignored, withStart(l.startSamples, referencesOf(l.orders))...)
	l.Library.LearnReplies(referencesOf(l.orders)...)
	if len(l.orders) > 0 && l.orders[0].race == nil {
		l.Library.LearnStored(l.orders[0].Reference, statesOf(l.orders[0].probes))
	}
	return nil
}

// variationsOfOrders asks for the states between the requests if a run can end with one of those:
// when a flow fails, or a sender leaves it at a refusal.
func (l *learner) variationsOfOrders() []variation {
	app := l.test.App
	variations := allVariations(app.Roles())
	for i := range variations {
		variations[i].records.Before = true
	}
	variations[0].records.Between = app.Flow != nil || app.SendsOnce || len(app.Final) > 0
	return variations
}

// ordersOfNeighbours takes one of Outline.Races. If its rival turns out to need the other's answer,
// it meets only that step's work in the background.
func (l *learner) ordersOfNeighbours(race outline.Race) ([]order, error) {
	orders, err := l.ordersOf(l.workload.Meet(race), fewVariations)
	if err != nil || l.test.App.Flow == nil || !needsAnswer(orders) || len(named([]string{race.Rival.Route}, l.test.App.Webhooks...)) > 0 {
		return orders, err
	}
	l.workload.Outline.AddWaiting(race.Rival.Place)
	for _, rest := range l.workload.Races() {
		if rest.Rival.Place == race.Rival.Place {
			return l.ordersOf(l.workload.Meet(rest), fewVariations)
		}
	}
	return nil, nil
}

// listOtherOrders leaves a scene unlisted if its reference shows that it would pass.
func (l *learner) listOtherOrders() (entries []rows.Entry) {
	for _, o := range l.orders {
		if l.test.OrderIndependent && o.race == nil && o.Reference != l.usual() {
			e := l.workload.Reordered(o.Order)
			e.IsUnlisted = len(l.usual().AgainstListedOrder(o.Plain)) == 0
			entries = append(entries, e)
		}
	}
	return entries
}

// order is a sequential one, with the runs that have shown it.
type order struct {
	*judge.Reference
	probes []*probe
	// race is nil for an order of all steps.
	race *rows.Race
}

func orderOf(id scene.ID, probes []*probe) order {
	return order{Reference: referenceOf(id, probes), probes: probes}
}

func referencesOf(orders []order) (all []*judge.Reference) {
	for _, o := range orders {
		all = append(all, o.Reference)
	}
	return all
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
