package outline

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// No call shows what two requests share in a process, such as a cache.

// MemoryRaces lists those between each step and its neighbours, whatever they touch. WithHandling
// has the objects whose calls no other race holds.
func (o Outline) MemoryRaces() (all []Race) {
	for _, p := range o.pairs(func(Step) bool { return true }) {
		if !p.areNeighbours() || p.usesAnswer() || !slices.Contains(p.meetings(), AtEarlier) {
			continue
		}
		for _, r := range []Race{raceOf(p.earlier, p.later, false), raceOf(p.later, p.earlier, false)} {
			if !r.Rival.Place.IsRead() {
				all = append(all, r.overMemory())
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Race) int { return b.sharers() - a.sharers() })
	return all
}

// areNeighbours holds for two steps with only reads between them, and for a read next to a step.
func (p pair) areNeighbours() bool {
	if p.earlier.Place.IsRead() || p.later.Place.IsRead() {
		return len(p.between) == 0
	}
	return p.later.Place.Step == p.earlier.Place.Step+1
}

// overMemory holds the calls of a read only if it may cache what its rival changes.
func (r Race) overMemory() Race {
	conflicts := len(r.WithHandling) > 0
	isRaced := conflicts && mayRace(r.Held)
	holdsCalls := !isRaced && len(r.Held.Handling) > 0 && (conflicts || !r.Held.Place.IsRead())
	over := Race{Held: r.Held, Rival: r.Rival, Meetings: []Meeting{AtEarlier}}
	if holdsCalls {
		over.WithHandling = Touched{window.Files: true} // which stands for calls to hosts
		for object := range TouchedBy(r.Held.Handling) {
			over.WithHandling[object] = true
		}
	}
	return over
}

func (r Race) sharers() (count int) {
	for _, s := range []Step{r.Held, r.Rival} {
		if s.SharesMemory {
			count++
		}
	}
	return count
}
