package table

// Which contests a flow gets, and the orders of each.

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// listContests gives each step its best rival before any gets a second, since the table may have
// no room for all.
func (l *learner) listContests(survey *observed.Observation) (entries []rows.Entry, err error) {
	if l.test.App.Flow == nil || l.usual() == nil {
		return nil, nil
	}
	var best, others []rows.Contest
	var routes, alone []string
	for _, step := range l.workload.Outline.Steps {
		routes = append(routes, step.Route)
		rivals := l.rivalsOf(step, survey)
		if _, isGiven := l.test.App.Rivals[step.Route]; len(rivals) == 0 && !isGiven {
			alone = append(alone, step.Name)
		}
		if len(rivals) == 0 && l.needsRival(step, survey) {
			l.unchecked.Untried = append(l.unchecked.Untried, step.Name+" and another user")
		}
		first := min(1, len(rivals))
		best = append(best, rivals[:first]...)
		others = append(others, rivals[first:]...)
	}
	for _, route := range slices.Sorted(maps.Keys(l.test.App.Rivals)) {
		if len(named(routes, route)) == 0 {
			return nil, invalid(fmt.Errorf("Service.Rivals has %q, but the steps of the flow are %q", redact.Text(route), routes))
		}
	}
	l.say(crashtable.ListAll("no rival is derived for these steps, but Service.Rivals can give one", alone)...)
	for _, c := range slices.Concat(best, l.copies(), others, l.neighbours()) {
		if !c.HasHolds() {
			continue
		}
		e := l.addContest(c)
		entries = append(entries, e)
		if race, ok := c.Prompt(e, survey); ok {
			c.Race = race
			l.prompt = append(l.prompt, l.addContest(c))
		}
	}
	return entries, nil
}

// needsRival reports whether a step reads data and then writes it, so that another user might get
// in between. The test may have said that there is none.
func (l *learner) needsRival(step outline.Step, survey *observed.Observation) bool {
	if _, isListed := l.test.App.RivalFor(step.Route); isListed || !evidenceOf(step.Step, survey).MayNameSender() {
		return false
	}
	for i, c := range step.Handling {
		if c.IsRead() && len(outline.TouchedBy(step.Handling[i:i+1]).Conflicts(outline.TouchedBy(step.Handling[i+1:]))) > 0 {
			return true
		}
	}
	return false
}

func (l *learner) addContest(c rows.Contest) rows.Entry {
	race := &furtherRace{
		entries: func() []rows.Entry { return []rows.Entry{c.Entry()} },
		learn:   func(l *learner, race *furtherRace) error { return l.learnContest(race, c) },
	}
	e := c.Entry()
	l.further[e.Listed.Name] = race
	l.further[e.Listed.Apart] = race
	return e
}

// maxRivals bounds the runs for a bulk request.
const maxRivals = 32

// rivalsOf swaps the roles only for a given rival. A derived one runs the same code as its step.
func (l *learner) rivalsOf(step outline.Step, survey *observed.Observation) (all []rows.Contest) {
	switch edit, isListed := l.test.App.RivalFor(step.Route); {
	case edit != nil:
		given := l.workload.Against(step, rival.Recipe{Name: "given", IsGiven: true})
		all = append(all, given, given.Reversed())
	case !isListed:
		recipes := rival.Derive(evidenceOf(step.Step, survey))
		for i, recipe := range recipes {
			if i < maxRivals || !recipe.IsFurther {
				all = append(all, l.workload.Against(step, recipe))
			}
		}
		if left := len(recipes) - len(all); left > 0 {
			untried := fmt.Sprintf("%s and its last %d rivals", step.Name, left)
			l.skipRaces("not raced, since the step has too many values", []string{untried})
			l.unchecked.Untried = append(l.unchecked.Untried, untried)
		}
	}
	return slices.DeleteFunc(all, func(c rows.Contest) bool { return !c.HasHolds() })
}

func evidenceOf(step observed.Step, survey *observed.Observation) rival.Evidence {
	e := rival.Evidence{
		Request: rival.Request{Target: step.Request.Target, Body: step.Request.Body, Header: step.Request.Header},
		Before:  survey.Between[step.Place.Step].Records, After: survey.After(step.Place.Step).Records,
	}
	for _, earlier := range slices.Concat(survey.Steps, survey.Reads) {
		if earlier.Place.Before(step.Place) {
			e.Told += observed.ContentOf(earlier.Reply)
		}
	}
	return e
}

func (l *learner) copies() (all []rows.Contest) {
	if l.test.App.SendsOnce {
		return nil
	}
	for _, step := range l.workload.Outline.Steps {
		all = append(all, l.workload.Against(step, rival.Recipe{Name: "copy"}))
	}
	return all
}

func (l *learner) neighbours() (all []rows.Contest) {
	for _, r := range l.workload.Outline.MemoryRaces() {
		all = append(all, rows.Contest{Race: l.workload.Meet(r)})
	}
	return all
}

func (l *learner) learnContest(race *furtherRace, c rows.Contest) (err error) {
	if c.Recipe != nil && !c.Recipe.IsCopy() {
		reason, err := l.admitRival(c)
		race.prepared.IsUnplayable = reason != ""
		switch {
		case reason == refusedRival, err != nil:
			race.prepared.Omitted = reason
			race.prepared.IsUntried = true
			return err
		case reason != "":
			l.say(fmt.Sprintf("%s: %s with the same %s", reason, c.Held.Name, c.Recipe.Kept))
			return nil
		}
	}
	l.orders, err = l.bothOrders(c, l.toleratedVariations()[:1])
	if err != nil {
		return err
	}
	err = l.fillLibrary(race, func(all []variation) ([]order, error) { return l.bothOrders(c, all) })
	if c.Recipe != nil && !race.prepared.IsUnplayable {
		l.say("raced: " + c.String())
	}
	return err
}

// probeOrder returns nil if the run fails. That is no finding, since neither the application nor
// the checks of the test need to expect a request that the flow does not send.
func (l *learner) probeOrder(c rows.Contest, v variation) (*probe, error) {
	v.MustPass = true
	v.records = player.Records{Calls: true}
	s := c.Entry().Scene
	isSame := func(p *probe) bool { return reflect.DeepEqual(p.scene, s) && reflect.DeepEqual(p.variation, v) }
	if i := slices.IndexFunc(l.contested, isSame); i >= 0 {
		return l.contested[i], nil
	}
	p, err := l.probeOnce(s, v)
	if errors.Is(err, crashtable.ErrViolated) {
		return nil, nil
	}
	if err != nil || !p.IsComplete() || p.Race == nil || p.Hang != nil {
		return nil, err
	}
	l.contested = append(l.contested, p)
	return p, nil
}

// bothOrders returns none if any is missing. In each, the second request may also come before the
// first one's work in the background.
func (l *learner) bothOrders(c rows.Contest, variations []variation) (all []order, err error) {
	add := func(turn rows.Contest, variations []variation) (probes []*probe) {
		for _, v := range variations {
			var p *probe
			if p, err = l.probeOrder(turn, v); p == nil {
				return nil
			}
			probes = append(probes, p)
		}
		o := orderOf(c.Entry().References.AnyOf, probes)
		if c.Recipe == nil || c.IsDoubleClick() {
			o.race = &turn.Race
		}
		if c.Recipe != nil {
			o.Rival = c.Recipe.String()
		}
		all = append(all, o)
		return probes
	}
	for _, turn := range []rows.Contest{c, c.Reversed()} {
		probes := add(turn, variations)
		early := l.heldAtFirst(probes, turn.Race, func(s outline.Step) []observed.Call { return s.Background })
		if probes == nil || (len(early) == len(variations) && add(turn, early) == nil) {
			return nil, err
		}
	}
	return all, nil
}
