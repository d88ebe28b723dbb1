package outcome

// A mask hides a value, and not its relations: masked IDs are still distinct, and a sequence is
// still ahead of its column.

import (
	"maps"
	"slices"
)

// shortestUnique is the length from which two IDs are unlikely to be equal by chance.
const shortestUnique = 5

// repeatedIn returns the slots that have an ID twice in the selected spots, each with its column.
func (w words) repeatedIn(selects func(spot) bool) map[*slot]column {
	type id struct {
		*slot
		word string
	}
	seen, repeated := map[id]bool{}, map[*slot]column{}
	for s, all := range w {
		for _, word := range all {
			if word.mark != anID || !selects(s) {
				continue
			}
			if seen[id{word.slot, word.word}] {
				repeated[word.slot] = word.column
			}
			seen[id{word.slot, word.word}] = true
		}
	}
	return repeated
}

// learnUnique fills Form.unique.
func (f *Form) learnUnique(workloads []*workload) {
	f.unique = map[*slot]bool{}
	for _, s := range f.slots {
		if s.mark == anID && slices.Max(slices.Collect(maps.Keys(s.lengths))) >= shortestUnique {
			f.unique[s] = true
		}
	}
	for _, w := range workloads {
		for _, run := range w.runs {
			for s := range wordsIn(f.Apply(run.Listing), nil).repeatedIn(func(spot) bool { return true }) {
				delete(f.unique, s)
			}
		}
	}
}

// sharedIDs looks only at the records that both runs have equally often, since a second copy of a
// record has a clause already.
func (c *comparison) sharedIDs(want, got words) (all []change) {
	isCommon := func(s spot) bool { return len(want[s]) == len(got[s]) }
	usual := want.repeatedIn(isCommon)
	for s, at := range got.repeatedIn(isCommon) {
		if _, isUsual := usual[s]; c.unique[s] && !isUsual {
			all = append(all, change{column: at, kind: SharesID, isOfMark: true, isLink: true})
		}
	}
	return all
}

// newLags is one-sided. Data with given IDs leaves a sequence behind in the reference too, and the
// gap of a rollback may then carry it past them.
func (c *comparison) newLags() (all []change) {
	for _, at := range c.got.lags {
		if !slices.Contains(c.want.lags, at) {
			all = append(all, change{column: at, kind: PastSequence})
		}
	}
	return all
}
