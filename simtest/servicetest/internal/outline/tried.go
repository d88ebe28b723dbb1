package outline

// The pairs of steps that only a guess keeps apart. A value in both texts may be there by chance,
// and a client that sends two requests at once gives both its old cookies. A run can tell.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// AddReseeded takes a run of the same flow with other random numbers.
func (o *Outline) AddReseeded(run *observed.Observation) {
	o.reseeded = Of(run, 0).requests()
}

// TriedRaces lists those between two steps that write the same data, and that FurtherRaces cannot
// bring together. webhooks has routes.
func (o Outline) TriedRaces(webhooks []string) (all []Race) {
	generated := o.generatedDependencies()
	for _, p := range o.pairs(func(s Step) bool { return !s.Place.IsRead() && !slices.Contains(webhooks, s.Route) }) {
		isRaced := !p.usesAnswer() && len(p.meetings()) > 0
		p.dependencies = generated
		if isRaced || p.usesAnswer() || !p.writeSameData() {
			continue
		}
		for _, r := range []Race{raceOf(p.earlier, p.later, false), raceOf(p.later, p.earlier, false)} {
			r.IsTried = true
			r.Meetings = p.meetings()
			r.WithBackground = nil
			if len(r.Meetings) > 0 && hasWindow(r.Held) && r.conflicts() {
				all = append(all, r)
			}
		}
	}
	return ranked(all, o.requests())
}

func (p pair) writeSameData() bool {
	earlier, later := TouchedBy(p.earlier.Handling), TouchedBy(p.later.Handling)
	isOnlyRead := func(_ string, writes bool) bool { return !writes }
	maps.DeleteFunc(earlier, isOnlyRead)
	maps.DeleteFunc(later, isOnlyRead)
	return len(earlier.Conflicts(later)) > 0
}

// generatedDependencies has those that no run could disprove. The same seed generates the same ID,
// so a request may be accepted with one that no real client would know yet.
func (o Outline) generatedDependencies() dependencies {
	plain := dependenciesOf(withoutCookies(o.requests()), nil)
	if len(o.reseeded) != len(o.requests()) {
		return plain
	}
	generated := dependenciesOf(withoutCookies(o.reseeded), nil)
	for pair, values := range generated {
		generated[pair] = slices.DeleteFunc(values, func(text string) bool { return slices.Contains(plain[pair], text) })
	}
	return generated
}

func withoutCookies(requests []Step) []Step {
	requests = slices.Clone(requests)
	for i := range requests {
		header := maps.Clone(requests[i].Request.Header)
		delete(header, "Cookie")
		requests[i].Request.Header = header
	}
	return requests
}
