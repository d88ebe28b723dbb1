package explore

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

// Places is the strategy that injects each fault of the catalogue, alone, at every point and
// position that the catalogue and the protocol allow, in a base that reaches it. Such a combination
// is called a place.
//
// It is the coverage gate. With Bases and GuardedBases, whatever stays Unreached is a bug in the
// declaration or in the bases.
type Places struct {
	Bases []Base
	Seed  uint64
	Shard Shard
}

// Rounds implements Strategy. The first round runs the bases, and the second the faults.
func (x Places) Rounds(yield func([]Trial) bool) {
	points := make([]map[string]bool, len(x.Bases))
	var round []Trial
	for _, base := range x.Bases {
		round = append(round, base.trial(x.Seed, x.Shard))
	}
	if !yield(Watching(round, func(i int, o *Outcome) {
		points[i] = map[string]bool{"": true} // that of notifications, which all bases have
		for _, window := range Windows(o.Journal) {
			points[i][window.Point] = true
		}
	})) {
		return
	}
	round = nil
	for number, fault := range DeclaredFaults() {
		var bases []Base
		for i, base := range x.Bases {
			if points[i][fault.Point] && x.Shard.Has(number) {
				bases = append(bases, base)
			}
		}
		round = append(round, x.try(fault, bases)...)
	}
	yield(round)
}

// try injects a fault into each base in turn until it fires.
func (x Places) try(fault faults.Fault, bases []Base) []Trial {
	if len(bases) == 0 {
		return nil
	}
	then := func(o *Outcome, counts *Result) []Trial {
		if counts.Covered.Add(o.Journal); slices.Contains(o.Unstruck, fault) {
			return x.try(fault, bases[1:])
		}
		return nil
	}
	return []Trial{{Name: bases[0].Name + ", " + fault.String(), Case: bases[0].Case(x.Seed).With(fault), Then: then}}
}

// Unreached lists the declared places at which no fault has fired, and the recovery branches that
// no run has taken.
func (c *Covered) Unreached() []string {
	names := slices.DeleteFunc(Declared(), func(place string) bool { return c.Places[place] > 0 })
	for _, branch := range Branches {
		if c.Branches[branch.Name] == 0 {
			names = append(names, "recovery "+branch.Name)
		}
	}
	return names
}
