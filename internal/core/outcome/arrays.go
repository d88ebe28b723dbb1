package outcome

// The order of a stored array. It counts only where the runs without faults agree on it, since a
// set that is stored as an array has the order of a map, or of its random IDs.

import (
	"maps"
	"slices"
	"strings"
)

// sequence is the order of an array that has different items.
type sequence struct {
	column
	items string
}

// noteSequence takes items in canonical form, and in their stored order.
func (n normalizer) noteSequence(path string, items []*thing) {
	var texts []string
	for _, item := range items {
		texts = append(texts, item.text)
	}
	if slices.ContainsFunc(texts, func(text string) bool { return text != texts[0] }) {
		*n.sequences = append(*n.sequences, sequence{column{n.source, path + anyItems}, strings.Join(texts, "\x01")})
	}
}

// orders returns the sorted sequences of each column.
func (c *class) orders() map[column][]string {
	orders := map[column][]string{}
	for _, s := range c.sequences {
		orders[s.column] = append(orders[s.column], s.items)
	}
	for _, all := range orders {
		slices.Sort(all)
	}
	return orders
}

// reordered returns the arrays whose order differs in records that are otherwise equal.
func reordered(want, got *Snapshot) map[column]bool {
	differing := map[column]bool{}
	for text, wanted := range want.classes {
		if len(wanted.sequences) == 0 || got.count(text) != wanted.count {
			continue
		}
		have := got.classes[text].orders()
		for c, orders := range wanted.orders() {
			if !slices.Equal(orders, have[c]) {
				differing[c] = true
			}
		}
	}
	return differing
}

// LearnOrder compares from now on the order of each array that some runs of one workload agree on,
// and reports whether there is any. An array of two items needs many runs to show that it is a set.
func (f *Form) LearnOrder(runs []Listing) bool {
	f.ordered = map[column]bool{}
	if len(runs) == 0 {
		return false
	}
	plain := f.Apply(runs[0])
	for _, class := range plain.classes {
		for _, s := range class.sequences {
			f.ordered[s.column] = true
		}
	}
	for _, run := range runs[1:] {
		if len(f.ordered) == 0 {
			break
		}
		differing := reordered(plain, f.Apply(run))
		maps.DeleteFunc(f.ordered, func(c column, _ bool) bool { return differing[c] })
	}
	return len(f.ordered) > 0
}

func (c *comparison) arrayChanges() (all []change) {
	if len(c.ordered) == 0 {
		return nil
	}
	for array := range reordered(c.want, c.got) {
		if c.ordered[array] {
			all = append(all, change{column: array, kind: OtherOrder, isOrder: true})
		}
	}
	return all
}
