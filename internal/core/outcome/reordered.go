package outcome

import (
	"slices"
	"strings"
)

// Two states that have the same appended records, in another order.

// Reordered returns the sources in which got differs from want by nothing else. The records have
// then swapped their numbers, or their places in a list. before is the state without them.
func (f *Form) Reordered(before, want, got *Snapshot) (sources []string) {
	lacking, surplus := want.surplus(got), got.surplus(want)
	began, ended := censusOf(before).records, censusOf(want).records
	for _, d := range f.Compare(before, want, got) {
		isReordered := haveSwappedNumbers(lacking[d.Source], surplus[d.Source])
		if len(lacking[d.Source])+len(surplus[d.Source]) == 0 {
			isReordered = d.Kind == OtherOrder
		}
		if isReordered && ended[d.Source] > began[d.Source]+1 {
			sources = withOnce(sources, d.Source)
		}
	}
	return sources
}

// haveSwappedNumbers holds if both sides use the same numbers equally often, and have the same
// records apart from those. A number may have several columns, such as a row ID and a position.
func haveSwappedNumbers(want, got []*thing) bool {
	if len(want) == 0 || len(want) != len(got) {
		return false
	}
	agreeIn := func(selects func(path string) bool) bool {
		return slices.Equal(projected(want, selects), projected(got, selects))
	}
	for number, text := range want[0].fields {
		if !strings.ContainsAny(text, "0123456789") {
			continue
		}
		ofNumber := set{}
		for other := range want[0].fields {
			ofNumber[other] = agreeIn(func(path string) bool { return path == number || path == other })
		}
		if agreeIn(func(path string) bool { return ofNumber[path] }) && agreeIn(func(path string) bool { return !ofNumber[path] }) {
			return true
		}
	}
	return false
}

// projected returns a sorted list with the text of the selected fields of each thing.
func projected(things []*thing, selects func(path string) bool) (texts []string) {
	for _, t := range things {
		var fields []string
		t.each(func(path, text string) {
			if selects(path) {
				fields = append(fields, path+"="+text)
			}
		})
		slices.Sort(fields)
		texts = append(texts, strings.Join(fields, "\x00"))
	}
	slices.Sort(texts)
	return texts
}
