package explore

import (
	"github.com/fencepost-sim/fencepost/properties"
)

// Exercised counts runs by invariant ID. A missing entry means none.
type Exercised map[string]RunCount

// RunCount is in how many runs an invariant judged a case, and in how many it excused one.
type RunCount struct {
	Exercised int `json:"exercised"`
	Excused   int `json:"excused"`
}

// Plus returns the sum of two counts.
func (c RunCount) Plus(other RunCount) RunCount {
	return RunCount{c.Exercised + other.Exercised, c.Excused + other.Excused}
}

// Exercised has an entry for each invariant that applies to the run, also if it had no case.
func (o *Outcome) Exercised() Exercised { return o.exercised }

// Add adds other counts, also their entries that are zero.
func (e Exercised) Add(other Exercised) {
	for id, runs := range other {
		e[id] = e[id].Plus(runs)
	}
}

// exercisedIn counts the cases of the verdicts as those of one run. A violation is a case, too.
func exercisedIn(verdicts []properties.Verdict) Exercised {
	all := make(Exercised, len(verdicts))
	for _, verdict := range verdicts {
		all[verdict.Property.ID] = RunCount{min(1, verdict.Checked+len(verdict.Violations)), min(1, verdict.Excused)}
	}
	return all
}

// merge adds the counts that are not zero.
func (e Exercised) merge(other Exercised) {
	for id, runs := range other {
		if runs != (RunCount{}) {
			e[id] = e[id].Plus(runs)
		}
	}
}
