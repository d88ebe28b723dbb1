package outcome

import (
	"maps"
	"math/big"
	"regexp"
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
		isReordered := haveSwappedNumbers(withoutTotals(lacking[d.Source], surplus[d.Source]))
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
	if agreeIn(func(string) bool { return true }) { // only a running total has differed
		return true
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

// withoutTotals drops each column that is a running total on both sides, such as the balance after
// each entry of a ledger. Its values follow from the order.
func withoutTotals(want, got []*thing) (_, _ []*thing) {
	if len(want) == 0 {
		return want, got
	}
	totals := set{}
	for total := range want[0].fields {
		for amount := range want[0].fields {
			wanted, have := endsOfChain(want, total, amount), endsOfChain(got, total, amount)
			if total != amount && wanted != nil && have != nil && maps.Equal(wanted, have) {
				totals[total] = true
			}
		}
	}
	strip := func(things []*thing) (stripped []*thing) {
		for _, t := range things {
			fields := maps.Clone(t.fields)
			maps.DeleteFunc(fields, func(path, _ string) bool { return totals[path] })
			stripped = append(stripped, &thing{fields: fields, lists: t.lists})
		}
		return stripped
	}
	return strip(want), strip(got)
}

// endsOfChain takes each record for a link from total-amount to total. It returns the first and the
// last value, or nil unless the links make one chain. A lost update breaks that chain.
func endsOfChain(things []*thing, total, amount string) map[string]int {
	ends := map[string]int{}
	for _, t := range things {
		after, hasTotal := new(big.Rat).SetString(decimal.FindString(t.fields[total]))
		added, hasAmount := new(big.Rat).SetString(decimal.FindString(t.fields[amount]))
		if !hasTotal || !hasAmount || added.Sign() == 0 {
			return nil
		}
		ends[after.String()]++
		ends[after.Sub(after, added).String()]--
	}
	maps.DeleteFunc(ends, func(_ string, count int) bool { return count == 0 })
	if len(ends) > 2 {
		return nil
	}
	return ends
}

var decimal = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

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
