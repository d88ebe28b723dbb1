package origin

import (
	"cmp"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Contest has the routes of a scene.Contest. Its judge keeps only what the overlap has done, so
// there is nothing to trace.
type Contest struct {
	Step, Rival string
	// Held is the index of the step that is held, or that the held read follows.
	Held int
}

func contestOf(race *observed.Race, c *scene.Contest, routes []string) *Contest {
	if c == nil {
		return nil
	}
	rival := cmp.Or(c.Rival, routes[1])
	if rival == routes[0] {
		rival = itself
	}
	return &Contest{Step: routes[0], Rival: rival, Held: race.Held.Place.Step}
}

// nameContest gives an item a second name, which is that of the same harm by two copies. One check
// lets both through, so they are one finding, and one line covers both.
func (t *tracer) nameContest(it *item) {
	c := t.run.Contest
	it.step = c.Held
	it.Origin = outcome.Origin{Shape: outcome.Races, Step: c.Step, Rival: c.Rival, Effect: effectOf(it)}
	it.Coarse = it.Origin
	it.Code = t.writeOf(it).Code
	it.Severity = outcome.WrongWithoutFault
	if t.ending.Cause() != outcome.NoFault {
		it.Severity = outcome.ToldSuccess
	}
	if c.Rival != scene.AnotherUser && c.Rival != itself {
		return
	}

	it.Coarse.Rival = itself
	switch it.difference.Kind {
	case outcome.AcceptedTwice:
		it.Coarse = outcome.Origin{Shape: outcome.Duplicates, Step: c.Step, Effect: aSuccess}
	case outcome.Repeats:
		it.Coarse = outcome.Origin{Shape: outcome.Duplicates, Step: c.Step, Effect: it.source()}
	}
	it.Sites = []string{it.Coarse.Name()}
	if c.Rival == itself {
		it.Origin = it.Coarse
	}
}
