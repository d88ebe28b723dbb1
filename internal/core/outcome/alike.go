package outcome

// What can still differ among records that both runs have: their times, the records that their IDs
// refer to, and their order in a list.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// spot is a word of all equal records. Its record is their text in the reference.
type spot struct {
	column
	record, where string
}

// words has the IDs and times of a snapshot.
type words map[spot][]replaced

func (c *comparison) amongAlike() []change {
	want, got := wordsIn(c.want, nil), wordsIn(c.got, c.was)
	// A missing or repeated record has a clause already, and says nothing about its words.
	isCommon := func(s spot) bool { return len(want[s]) == len(got[s]) }
	wantTargets, gotTargets := want.targets(), got.targets()
	var all []change
	for s := range want {
		if !isCommon(s) {
			continue
		}
		if found, differs := c.timeChange(s.column, offsets(want[s], c.want.start), offsets(got[s], c.got.start)); differs {
			all = append(all, found)
		}
		isUncommon := func(target spot) bool { return !isCommon(target) }
		wanted, have := wantTargets[s], gotTargets[s]
		if !slices.Equal(wanted, have) && !slices.ContainsFunc(slices.Concat(wanted, have), isUncommon) {
			all = append(all, referenceChange(s, wanted, have))
		}
	}
	if len(all) == 0 { // or else a wrong reference says more
		all = c.sharedIDs(want, got)
	}
	return slices.Concat(all, c.orderChanges(), c.arrayChanges(), c.expiryChanges())
}

func wordsIn(s *Snapshot, was map[string]string) words {
	all := words{}
	for text, class := range s.classes {
		for _, word := range class.replaced {
			at := spot{column: word.column, record: cmp.Or(was[text], text), where: word.where}
			all[at] = append(all[at], word)
		}
	}
	return all
}

// timeChange allows a time to move by as much as either run has lasted. No fault can delay a write
// by more, so a larger difference comes from another calculation.
func (c *comparison) timeChange(at column, wanted, have []time.Duration) (_ change, differs bool) {
	for i := range min(len(wanted), len(have)) {
		by := have[i] - wanted[i]
		if by.Abs() <= max(c.want.lasted, c.got.lasted)+time.Second { // a time may be cut to seconds
			continue
		}
		kind := Later
		if by < 0 {
			kind = Earlier
		}
		diff := fmt.Sprintf("  %s %s by %v", at, kind.says(), by.Abs().Round(time.Minute))
		return change{column: at, kind: kind, diff: []string{diff}, isOfMark: true, movesTime: true}, true
	}
	return change{}, false
}

func offsets(words []replaced, start time.Time) (all []time.Duration) {
	for _, word := range words {
		if word.mark == aTime {
			all = append(all, word.time.Sub(start))
		}
	}
	slices.Sort(all)
	return all
}

// targets returns, for each spot, where the IDs that it has in common with another column belong.
// That names an ID by its record, which is the same in every run.
func (w words) targets() map[spot][]spot {
	type id struct {
		domain *slot
		text   string
	}
	owners := map[id]spot{}
	for s, all := range w {
		for _, word := range all {
			key := id{word.domain, word.id}
			if owner, known := owners[key]; word.domain != nil && (!known || compareSpots(s, owner) < 0) {
				owners[key] = s
			}
		}
	}
	targets := map[spot][]spot{}
	for s, all := range w {
		for _, word := range all {
			if owner, known := owners[id{word.domain, word.id}]; known && owner.column != s.column {
				targets[s] = append(targets[s], owner)
			}
		}
		slices.SortFunc(targets[s], compareSpots)
	}
	return targets
}

// ownership is higher for a column that is likelier to name its record, and negative for any other.
func (c column) ownership() int {
	return slices.Index([]string{state.KeyField, "uuid", "_id", "id"}, c.path)
}

// compareSpots puts the likeliest owner of an ID first.
func compareSpots(a, b spot) int {
	return cmp.Or(b.ownership()-a.ownership(), strings.Compare(a.source, b.source), strings.Compare(a.path, b.path),
		strings.Compare(a.record, b.record), strings.Compare(a.where, b.where))
}

func referenceChange(s spot, want, got []spot) change {
	found := change{column: s.column, kind: OtherTarget, isOfMark: true, isLink: true}
	switch {
	case len(got) < len(want):
		found.kind = DoesNotMatch
		found.details = []string{want[0].column.String()}
	case len(got) > len(want):
		found.kind = Matches
		found.details = []string{got[0].column.String()}
	}
	return found
}

// orderChanges compares the order of the elements that both runs have equally often.
func (c *comparison) orderChanges() (all []change) {
	isUncommon := func(text string) bool { return c.want.count(text) != c.got.count(text) }
	orders := func(lists map[string][]string) (orders [][]string) {
		for _, texts := range lists {
			orders = append(orders, slices.DeleteFunc(slices.Clone(texts), isUncommon))
		}
		slices.SortFunc(orders, slices.Compare)
		return orders
	}
	sizes := func(orders [][]string) (sizes []int) {
		for _, texts := range orders {
			sizes = append(sizes, len(texts))
		}
		return sizes
	}
	for key := range c.want.lists {
		want, got := orders(c.want.lists[key]), orders(c.got.lists[key])
		// Lists of random keys that differ in their sizes have other elements, and not another
		// order.
		if slices.Equal(sizes(want), sizes(got)) && !slices.EqualFunc(want, got, slices.Equal) {
			all = append(all, change{column: column{source: key.source}, kind: OtherOrder, isOrder: true})
		}
	}
	return all
}
