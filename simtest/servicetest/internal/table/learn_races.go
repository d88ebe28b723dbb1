package table

// The sequential orders of a race, and whether the flow can go on after each.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// ordersOf plays the order without a hold, and those in which the rival comes before the held
// request, or before that request's work in the background.
func (l *learner) ordersOf(race rows.Race, variations []variation) (all []order, err error) {
	lacksOne := false
	add := func(e rows.Entry, variations []variation) {
		probes, playErr := l.probeAll(e.Scene, variations)
		err = cmp.Or(err, playErr)
		lacksOne = lacksOne || len(probes) < len(variations)
		if len(probes) > 0 {
			o := orderOf(e.References.AnyOf, probes)
			o.race = &race
			all = append(all, o)
		}
	}
	withCalls := slices.Clone(variations)
	for i := range withCalls {
		withCalls[i].records.Calls = true
	}
	overtakes := race.Overtakes()
	add(overtakes, withCalls)
	if len(all) == 0 {
		return nil, err
	}
	usual := all[0].probes
	if len(race.WithHandling) > 0 {
		add(overtakes, l.heldAtFirst(usual, race, func(s outline.Step) []observed.Call { return s.Handling }))
	}
	mayReadFirst := race.WithBackground.Has(window.Files) && !race.IsWebhook // a read of a file is no call
	if mayReadFirst {
		add(race.IsOvertaken(), variations)
	}
	if background := race.Held.Background; len(background) > 0 && (!mayReadFirst || slices.ContainsFunc(background, observed.Call.IsEmbedded)) {
		add(overtakes, l.heldAtFirst(usual, race, func(s outline.Step) []observed.Call { return s.Background }))
	}
	// A missing order would be taken for a bug, and without a variation an ID for a constant.
	hangs := l.Library.Hangs[overtakes.References.AnyOf] != nil // which only a run of the scene reports
	if lacksOne && overtakes.Listed.IsDeferred && !hangs {
		return nil, err
	}
	return all, err
}

// heldAtFirst returns the variations of some probes, each with a hold before the first of some
// calls of the held request. Nothing of that work has then happened when the rival runs.
func (l *learner) heldAtFirst(probes []*probe, race rows.Race, callsOf func(outline.Step) []observed.Call) (all []variation) {
	for _, p := range probes {
		if p.Race == nil {
			continue
		}
		calls := callsOf(outline.StepIn(p.Observation, p.Race.Held, p.Race.Rival, l.test.App.Recovery))
		issue, _ := outline.IssueOf(p.HostReplies, p.Race.Held, p.Race.Rival)
		if len(calls) == 0 || (race.IsWebhook && calls[0].Event <= issue.At.Event) {
			continue
		}
		hold := calls[0].Fault(faults.Stall, faults.Before)
		hold.Span = l.workload.HoldFor(race.Rival.Lag)
		v := p.variation
		v.records.Calls = false
		v.Holds = []faults.Fault{hold}
		v.usualReplies = p.Told
		all = append(all, v)
	}
	return all
}

const endsAtRace = "not checked: the later requests after these races, since reordering the flow for them changes its result"

// learnGoingOn plays the rest of the flow after each order of a race. The later steps are written
// for the usual order, so another may well make them fail. It names the races with such an order.
func (l *learner) learnGoingOn() (ended []string, err error) {
	for _, o := range l.orders {
		if o.race == nil || l.usual() == nil || l.test.App.Flow == nil || !l.workload.Outline.GoesOnAfter(o.race.Race) {
			continue
		}
		o.EndsAsUsual, err = l.endsAsUsual(o)
		if err != nil {
			return nil, err
		}
		if !o.EndsAsUsual {
			ended = append(ended, o.race.String())
		}
	}
	return slices.Compact(ended), nil
}

func (l *learner) endsAsUsual(o order) (bool, error) {
	first := o.probes[0]
	_, later := o.race.InOrder()
	isTheFlow := o.race.Meeting == outline.AsNeighbours && l.Library.Usual(o.ID) == o.Reference
	switch {
	case l.cannotWait(): // until the race has settled
		return false, nil
	case len(first.Sent()) <= later.Place.Step: // the scene skips a step
		return false, nil
	case len(o.Ends) > 1: // one run could vouch only for the first of them
		return false, nil
	case isTheFlow:
		return true, nil
	}
	v := first.variation
	v.records.Calls = false
	v.goesOn = true
	v.MustPass = false
	p, err := l.probeOnce(first.scene, v)
	hasEnded := p.IsComplete() && p.Race != nil && p.Race.HasGoneOn && p.Flow == nil
	return hasEnded && l.usual().MayLeave(p.State), err
}
