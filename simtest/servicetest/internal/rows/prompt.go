package rows

// Races that come right after the step before them. Steps are otherwise seconds apart, so a version
// or a key that is a time in whole seconds would always change.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

type prompt struct {
	// hasSeconds says that the step before the race and a request of it store whole seconds.
	hasSeconds bool
}

// Prompt returns the variant of a race that has an entry. It reports false unless the step before
// the race writes its data, and has no work in the background, which would be a third racer.
func (r Race) Prompt(e Entry, survey *observed.Observation) (_ Race, ok bool) {
	held := heldIn(e.Actions)
	if held == 0 || r.IsWebhook || r.IsTried {
		return r, false
	}
	o := r.workload.Outline
	step := e.Actions[held-1].Step
	before := o.Steps[step]
	storesSeconds := func(s outline.Step) bool { return s.StoresSeconds(survey) }
	r.prompt = &prompt{hasSeconds: storesSeconds(before) && (storesSeconds(r.Held) || storesSeconds(r.Rival))}
	isContested := false
	for object, writes := range outline.TouchedBy(before.Handling) {
		isContested = isContested || (writes && r.WithHandling.Has(object))
	}
	return r, isContested && before.Lag == 0 && !o.SleepsAfter(step+1)
}

// heldIn returns the index of the action that sends the first request of a race.
func heldIn(actions scene.Actions) int { return slices.IndexFunc(actions, scene.Action.IsRival) - 1 }

// timed makes an entry prompt if its race is. It then needs references with the same timing.
func (r Race) timed(e Entry) Entry {
	held := heldIn(e.Actions)
	if r.prompt == nil || held == 0 {
		return e
	}
	const suffix = "-promptly"
	e.Actions[held-1].When = scene.OnTheSecond
	e.Actions[held].When = scene.RightAfter
	e.References.AnyOf += suffix
	e.References.NeedsRace = true
	e.References.ExcusesHold = true
	e.Listed.Name += suffix
	e.Listed.Apart = e.Listed.Name + "-apart"
	before := r.workload.Outline.Steps[e.Actions[held-1].Step].Name
	e.Listed.Race += " right after " + before
	e.Listed.Timing = "The race came right after " + before + ", so a time in whole seconds may not have changed since that step."
	e.Listed.IsLikely = r.prompt.hasSeconds && (e.Listed.IsLikely || !e.Listed.IsDeferred)
	e.Listed.IsOptional = e.Listed.IsOptional || !r.prompt.hasSeconds
	e.Listed.IsDeferred = true
	return e
}
