package table

// The further races of a flow. Each has a library of its own, which is learned when the race is
// first needed. So a run has the same verdict in a table and in a replay.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// maxFurtherRaces keeps the number of runs linear in the steps. The other races are spare scenes.
const maxFurtherRaces = 16

// furtherRace has only its functions until it is prepared.
type furtherRace struct {
	entries func() []rows.Entry
	learn   func(*learner, *furtherRace) error

	library *judge.Library
	// steps is nil unless its runs begin otherwise than those of the table.
	steps    *steps
	prepared crashtable.Prepared
	err      error
}

// listFurtherRaces returns their scenes, and names the races that get none. The scenes of tried
// pairs come last in the table.
func (l *learner) listFurtherRaces(survey *observed.Observation) (entries, tried []rows.Entry) {
	if l.test.App.Flow == nil || l.usual() == nil {
		return nil, nil
	}
	l.inOrder = l.orders[0].probes

	for _, r := range l.workload.Races() {
		l.addPromptRace(l.workload.Meet(r), 1, survey)
	}
	var apart []string
	playable := 0
	for _, r := range l.workload.Outline.FurtherRaces(l.webhooks()) {
		if l.test.App.SendsOnce && r.Held.Place == r.Rival.Place {
			continue
		}
		if len(r.Meetings) == 0 {
			apart = append(apart, pairOf(r))
			continue
		}
		playable++
		met := l.workload.Meet(r)
		entries = append(entries, l.addFurther(met, playable)...)
		l.addPromptRace(met, playable, survey)
	}
	for i, r := range l.workload.Outline.TriedRaces(l.webhooks()) {
		tried = append(tried, l.addFurther(l.workload.Meet(r), i+1)...)
		apart = slices.DeleteFunc(apart, func(pair string) bool { return pair == pairOf(r) })
	}
	slices.Sort(apart)
	apart = slices.Compact(apart)
	l.skipRaces("not raced, since the later request seems to use an answer that it would not have yet, or follows a long sleep", apart)
	return entries, tried
}

func pairOf(r outline.Race) string {
	earlier, later := r.InOrder()
	return earlier.Name + " and " + later.Name
}

// addFurther takes the race's place in its list, from 1.
func (l *learner) addFurther(met rows.Race, place int) []rows.Entry {
	race := &furtherRace{
		entries: func() []rows.Entry { return met.Entries() },
		learn:   func(l *learner, race *furtherRace) error { return l.learnFurther(race, &met) },
	}
	entries := race.entries()
	for i, e := range entries {
		entries[i].Listed.IsSpare = place > maxFurtherRaces
		l.further[e.Listed.Name] = race
		l.further[e.Listed.Apart] = race
	}
	return entries
}

// addPromptRace keeps to the best meeting, since another may follow another step.
func (l *learner) addPromptRace(r rows.Race, place int, survey *observed.Observation) {
	r.Meetings = r.Meetings[:1]
	if prompt, ok := r.Prompt(r.Overtakes(), survey); ok {
		l.prompt = append(l.prompt, l.addFurther(prompt, place)...)
	}
}

// webhooks returns the routes that Service.Webhooks stands for.
func (l *learner) webhooks() []string {
	return named(l.workload.Outline.Routes(), l.test.App.Webhooks...)
}

// named returns the routes that have one of some names, with or without their query.
func named(routes []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(routes), func(route string) bool {
		return !slices.Contains(names, route) && !slices.Contains(names, player.WithoutQuery(route))
	})
}

// checkWebhooks compares what the test has declared with what the flow sends.
func (l *learner) checkWebhooks() error {
	if l.test.App.Flow == nil || l.usual() == nil {
		return nil
	}
	declared := l.webhooks()
	routes := l.workload.Outline.Routes()
	possible, likely := l.workload.Outline.PossibleWebhooks()
	for _, route := range l.test.App.Webhooks {
		if len(named(routes, route)) == 0 {
			return invalid(fmt.Errorf("Service.Webhooks has %q, but the flow sends only %q", redact.Text(route), routes))
		}
	}
	for _, route := range declared {
		if !slices.Contains(possible, route) {
			l.note("not checked: that " + route + " comes early. It must have an ID that first appears in an answer of Service.Replies, " +
				"follow that answer without a long sleep, and need no value that only the client is told")
		}
	}
	for _, route := range likely {
		if !slices.Contains(declared, route) {
			l.note("not checked: that " + route + " comes as soon as a host has issued its ID. If it is a webhook, list it in Service.Webhooks")
		}
	}
	return nil
}

// prepare implements crashtable.Subject.Prepare.
func (l *learner) prepare(name string) (crashtable.Prepared, error) {
	race := l.further[name]
	if race.library == nil {
		race.library = &judge.Library{
			Form: l.Library.Form, Replies: l.Library.Replies, FlowSteps: l.Library.FlowSteps, Hangs: l.Library.Hangs,
			Timed: l.Library.Timed, Logs: l.Library.Logs,
		}
		race.err = race.learn(l, race)
		race.prepared.Runs = l.played
		race.prepared.Report = l.lines
	}
	return race.prepared, race.err
}

func (l *learner) learnFurther(race *furtherRace, met *rows.Race) (err error) {
	if err := l.chooseMeeting(met, l.toleratedVariations()[0]); err != nil {
		return err
	}
	if (met.IsTried && len(l.orders) == 0) || needsAnswer(l.orders) {
		race.prepared.Omitted = "not raced, since the later request fails without the answer to the earlier one"
		race.prepared.IsUnplayable = true
		return nil
	}
	err = l.fillLibrary(race, func(all []variation) ([]order, error) { return l.ordersOf(*met, all) })
	if met.Held.Place.Before(met.Rival.Place) { // or else the other order is the flow's own
		l.describeOrders(race.library)
	}
	return err
}

// fillLibrary needs the plain run of each order. It plays their variations only if an order leaves
// a record or gets an answer that no other reference has.
func (l *learner) fillLibrary(race *furtherRace, ordersOf func([]variation) ([]order, error)) (err error) {
	needsForm := slices.ContainsFunc(l.orders, func(o order) bool {
		return !l.Library.Knows(o.Plain.State) || (o.Plain.Race != nil && !l.Library.KnowsReplies(o.Plain.Race.Requests(), l.usual().Plain))
	})
	if needsForm {
		l.orders, err = ordersOf(l.toleratedVariations())
	}
	switch {
	case len(l.orders) == 0:
		race.prepared.Omitted = "not raced, since the flow or a program fails if the two are brought together"
		race.prepared.IsUntried = true
		race.prepared.IsUnplayable = true
	case needsForm:
		all := append([]*judge.Reference{referenceOf(rows.InAnyOrder, l.inOrder)}, referencesOf(l.orders)...)
		race.library.Form = race.library.Learn(&l.Approvals.Ignored, withStart(l.startSamples, all)...)
		race.library.LearnReplies(all...)
	default:
		for _, o := range l.orders {
			race.library.AddKnown(o.Reference)
		}
	}
	ended, goingErr := l.learnGoingOn()
	if len(ended) > 0 {
		race.prepared.Omitted = endsAtRace
	}
	return cmp.Or(err, goingErr)
}

// toleratedVariations returns the plain one, and one each of random numbers and of the clock that
// the whole flow has passed.
func (l *learner) toleratedVariations() (all []variation) {
	for _, axis := range []outcome.Axis{outcome.Plain, outcome.Random, outcome.Clock} {
		if i := slices.IndexFunc(l.inOrder, func(p *probe) bool { return p.axis == axis }); i >= 0 {
			v := l.inOrder[i].variation
			v.records = player.Records{}
			v.usualReplies = l.inOrder[i].Told
			all = append(all, v)
		}
	}
	return all
}

// chooseMeeting takes the first in which the steps before the race get their usual answers. It sets
// the orders of that meeting, if there is one.
func (l *learner) chooseMeeting(race *rows.Race, v variation) error {
	for _, race.Meeting = range race.Meetings {
		orders, err := l.ordersOf(*race, []variation{v})
		if err != nil {
			return err
		}
		if len(orders) > 0 && !slices.ContainsFunc(orders, l.missesRace) {
			l.orders = orders
			return nil
		}
	}
	return nil
}

func (l *learner) missesRace(o order) bool {
	usual := l.workload.Outline.Steps
	isUnusual := func(s observed.Step) bool {
		races := s.Place == o.race.Held.Place || s.Place == o.race.Rival.Place
		return !races && s.Answer != usual[s.Place.Step].Answer
	}
	return o.Plain.Race == nil || slices.ContainsFunc(o.Plain.Sent(), isUnusual)
}

// needsAnswer reports whether the later request of a race is refused if it comes first, and is
// accepted in its turn. No client sends it before it has the answer to the earlier one.
func needsAnswer(orders []order) bool {
	return slices.ContainsFunc(orders, func(o order) bool {
		if o.Plain.Race == nil || o.race.IsWebhook || o.race.NeedsAnswer {
			return false
		}
		earlier, later := o.race.InOrder()
		first, _ := o.Plain.Race.InOrder()
		return first.Place == later.Place && later.Place != earlier.Place && later.Answer.IsAccepted && !first.Answer.IsAccepted
	})
}
