package origin

// The symptoms of two overlapping requests. The judge has kept only what the overlap has done, so
// there is nothing to trace.

import (
	"cmp"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Contest has the routes of a scene.Overlap that is one.
type Contest struct {
	Step, Rival string
	// Held is the index of the step that is held, or that the held read follows.
	Held int
}

func contestOf(race *observed.Race, s scene.Scene, routes []string) *Contest {
	o := s.References.Overlap
	if o == nil || !o.IsContest {
		return nil
	}
	rival := cmp.Or(o.Rival, routes[1])
	if rival == routes[0] {
		rival = itself
	}
	return &Contest{Step: routes[0], Rival: rival, Held: race.Held.Place.Step}
}

func (t *tracer) nameContest(it *item) {
	c := t.run.Contest
	it.step = c.Held
	it.owner = c.Held
	it.Origin = outcome.Origin{Shape: outcome.Races, Step: c.Step, Rival: c.Rival, Effect: effectOf(it)}
	it.Coarse = it.Origin
	it.Code = t.writeOf(it).Code
	raced := facts{cause: noFault, told: success, stored: otherwise, effect: overtaken}
	if t.ending.Cause() != outcome.NoFault { // a lease has expired
		raced.cause = aFault
	}
	if it.difference.Anomaly == outcome.EffectOfLoser { // the check works, but comes too late
		raced.effect = other
	}
	if it.difference.HasFreshKey && c.Rival == itself { // another user has a key of their own
		raced.effect = rekeyedCall
	}
	it.classify(raced)
	if c.Rival != scene.AnotherUser && c.Rival != itself {
		return
	}
	it.IsOfTwoUsers = c.Rival == scene.AnotherUser
	// One check lets both a copy and another user through, so they are one finding.
	it.Sites = []string{ofCopies(it).Name(), oneCheck(c.Step)}
	if write := t.writeOf(it); len(write.Code) > 0 { // several routes may share the handler
		it.Sites = append(it.Sites, fmt.Sprintln("race", write.Target, t.task(it.step).windowBefore(write)))
		it.Sites = append(it.Sites, write.sitesOfRace()...)
	}
	if !it.IsOfTwoUsers && it.difference.Kind == outcome.AcceptedTwice && !it.difference.HasWork { // two deletions may both succeed
		it.Weight = outcome.Detail
	}
}

// ofCopies returns the origin that the harm of a contest has if two copies do it.
func ofCopies(it *item) outcome.Origin {
	o := it.Origin
	o.Rival = itself
	switch it.difference.Kind {
	case outcome.AcceptedTwice:
		return outcome.Origin{Shape: outcome.Duplicates, Step: o.Step, Effect: aSuccess}
	case outcome.Repeats:
		return outcome.Origin{Shape: outcome.Duplicates, Step: o.Step, Effect: it.source()}
	}
	return o
}

// rankPlainOverlap puts the minor results of all overlaps of a step into one finding.
func (t *tracer) rankPlainOverlap(it *item) {
	if it.difference.Anomaly != outcome.PlainOverlap {
		return
	}
	if it.record == nil {
		it.Weight = outcome.Detail
	}
	it.Origin = outcome.Origin{Shape: outcome.Overlaps, Step: it.Origin.Step, Effect: effectOf(it)}
	it.Coarse = outcome.Origin{Shape: outcome.Overlaps, Step: it.Coarse.Step, Effect: it.Origin.Effect}
	it.classify(facts{stored: unordered})
	it.Collective = outcome.PlainOverlaps
	it.IsOfTwoUsers = false
	it.Sites = t.writeOf(it).sitesOfRace() // an important race after the same read has the same cause
}

// otherStep is the rival if two steps have one route, as all mutations of one name do.
const otherStep = "another step of its route"

func areUnlikeSteps(a, b observed.Step) bool {
	return a.Place != b.Place && (a.Request.Target != b.Request.Target || a.Request.Body != b.Request.Body)
}

// tellStepsApart keeps the race of two such steps apart from that of a double click, unless both
// harm the same data.
func (t *tracer) tellStepsApart(it *item) {
	if !t.run.IsOfUnlikeSteps || it.Origin.Rival != itself {
		return
	}
	it.Sites = append(t.writeOf(it).sitesOfRace(), it.Origin.Name())
	it.Origin.Rival = otherStep
	it.Coarse = it.Origin
}
