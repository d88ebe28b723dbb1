package outcome

// Random values that a step replaces, such as the hash of a password. No two runs agree on the new
// value, but each can be compared with its own old one.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Renewal is a field in which a step replaces a random value.
type Renewal struct {
	column
	kind state.Kind
	// kept counts the values from before the step that a reference still has in the end.
	kept int
}

// Source returns the table of the field.
func (r Renewal) Source() string { return r.source }

// Course has the states of one run: before a step, after it, and in the end.
type Course struct{ Before, After, End Listing }

// randomValues has the values of each column, each with a record that holds it.
type randomValues map[column]map[string]*shaped

func (f *Form) randomValues(listing Listing) randomValues {
	all := randomValues{}
	for _, class := range f.Apply(listing).classes {
		for _, word := range class.replaced {
			if word.mark == aTime || class.kind == state.Call {
				continue
			}
			if all[word.column] == nil {
				all[word.column] = map[string]*shaped{}
			}
			all[word.column][word.word] = class.shaped
		}
	}
	return all
}

// keptIn returns the values of a column that a later state has too, sorted.
func (v randomValues) keptIn(later randomValues, c column) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v[c])), func(value string) bool { return later[c][value] == nil })
}

// Renewals returns those of one step that all the references agree on.
func (f *Form) Renewals(references ...Course) (all []Renewal) {
	found := map[column][]Renewal{}
	for _, course := range references {
		before, after, end := f.randomValues(course.Before), f.randomValues(course.After), f.randomValues(course.End)
		for c, values := range before {
			if len(before.keptIn(after, c)) < len(values) && len(after[c]) >= len(values) {
				kind := values[slices.Min(slices.Collect(maps.Keys(values)))].kind
				found[c] = append(found[c], Renewal{c, kind, len(before.keptIn(end, c))})
			}
		}
	}
	for _, each := range found {
		if len(each) == len(references) {
			all = append(all, slices.MaxFunc(each, func(a, b Renewal) int { return a.kept - b.kept }))
		}
	}
	return all
}

// NotRenewed takes the states of a run before the step and in the end.
func (f *Form) NotRenewed(renewals []Renewal, before, end Listing) (all []Difference) {
	old, last := f.randomValues(before), f.randomValues(end)
	for _, r := range renewals {
		kept := old.keptIn(last, r.column)
		if len(kept) <= r.kept {
			continue
		}
		sum := last[r.column][kept[0]].sum()
		d := changeOf(Record{Noun: r.kind, Was: sum, Is: sum}, change{column: r.column, kind: NotReplaced})
		all = append(all, d.Because("each run without faults replaces that random value, and this run has the one from before the step"))
	}
	return all
}
