package explore

import (
	"maps"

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
func (o *Outcome) Exercised() Exercised { return o.cases.asRun() }

// Add adds other counts, also their entries that are zero.
func (e Exercised) Add(other Exercised) {
	for id, runs := range other {
		e[id] = e[id].Plus(runs)
	}
}

// caseCounts holds the cases of one run, or of a part of it, by invariant ID.
type caseCounts map[string]properties.Count

func countsOf(verdicts []properties.Verdict) caseCounts {
	counts := make(caseCounts, len(verdicts))
	for _, verdict := range verdicts {
		count := verdict.Count
		count.Checked += len(verdict.Violations) // a violation is a case, too
		counts[verdict.Property.ID] = count
	}
	return counts
}

// plus returns c + factor × other.
func (c caseCounts) plus(factor int, other caseCounts) caseCounts {
	sum := make(caseCounts, len(c))
	maps.Copy(sum, c)
	for id, count := range other {
		sum[id] = properties.Count{Checked: sum[id].Checked + factor*count.Checked, Excused: sum[id].Excused + factor*count.Excused}
	}
	return sum
}

// asRun counts the cases as those of one run.
func (c caseCounts) asRun() Exercised {
	all := make(Exercised, len(c))
	for id, count := range c {
		all[id] = RunCount{min(1, count.Checked), min(1, count.Excused)}
	}
	return all
}

func (e *Exercised) addRun(counts caseCounts) { e.merge(counts.asRun()) }

func (e *Exercised) merge(other Exercised) {
	for id, runs := range other {
		e.add(id, runs)
	}
}

func (e *Exercised) add(id string, runs RunCount) {
	if runs == (RunCount{}) {
		return
	}
	if *e == nil {
		*e = Exercised{}
	}
	(*e)[id] = (*e)[id].Plus(runs)
}
