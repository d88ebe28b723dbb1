package outcome

// Masked values that a step replaces, such as the hash of a password or the time of a revocation.
// No two runs agree on the new value, but each can be compared with its own old one.

import (
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Renewal is a field in which a step replaces a random value or a time.
type Renewal struct {
	column
	IsTime bool
	// kept counts the values from before the step that a reference still has in the end.
	kept int
}

// Source returns the table of the field.
func (r Renewal) Source() string { return r.source }

// Course has the states of one run: before a step, after it, and in the end.
type Course struct{ Before, After, End Listing }

// masked is a value with a record that holds it.
type masked struct {
	replaced
	record *shaped
}

// maskedValues has those of each column, in the order of their records.
func (f *Form) maskedValues(listing Listing) map[column][]masked {
	all := map[column][]masked{}
	classes := f.Apply(listing).classes
	for _, text := range slices.Sorted(maps.Keys(classes)) {
		for _, word := range classes[text].replaced {
			if record := classes[text].shaped; record.kind != state.Call {
				all[word.column] = append(all[word.column], masked{word, record})
			}
		}
	}
	return all
}

// keptOf returns the later values that were there earlier. It counts each record, since it is
// chance whether two have the same time.
func keptOf(earlier, later []masked) (kept []masked) {
	counts := map[string]int{}
	for _, value := range earlier {
		counts[value.word]++
	}
	for _, value := range later {
		if counts[value.word] > 0 {
			counts[value.word]--
			kept = append(kept, value)
		}
	}
	return kept
}

// Renewals returns those of one step that all the references agree on.
func (f *Form) Renewals(references ...Course) (all []Renewal) {
	// A time that is cut to minutes moves only if the step comes in the next minute.
	isFine := func(v masked) bool { return v.mark != aTime || v.time.UnixMilli()%time.Minute.Milliseconds() != 0 }
	found := map[column][]Renewal{}
	for _, course := range references {
		after, end := f.maskedValues(course.After), f.maskedValues(course.End)
		for c, before := range f.maskedValues(course.Before) {
			if len(keptOf(before, after[c])) < len(before) && len(after[c]) >= len(before) && slices.ContainsFunc(after[c], isFine) {
				found[c] = append(found[c], Renewal{c, before[0].mark == aTime, len(keptOf(before, end[c]))})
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
	old, last := f.maskedValues(before), f.maskedValues(end)
	for _, r := range renewals {
		kept := keptOf(old[r.column], last[r.column])
		if len(kept) <= r.kept {
			continue
		}
		record := kept[0].record
		d := changeOf(Record{Noun: record.kind, Was: record.sum(), Is: record.sum()}, change{column: r.column, kind: NotReplaced, movesTime: r.IsTime})
		all = append(all, d.Because("each run without faults replaces that value, and this run has the one from before the step"))
	}
	return all
}

// KeepsOldTime reports whether a difference is a time that a step has not renewed.
func (d Difference) KeepsOldTime() bool { return d.Kind == NotReplaced && d.Records[0].IsOfTimes }
