// Package sizes lets a simulation shrink the engine's pages, batches and queues. Their usual sizes
// are in the hundreds, so a run with a few events would never read a second page.
//
// The engine passes each usual size through a Table, and reports when its work crosses the size:
// a loop has work for a second turn, or a queue has no room.
package sizes

import (
	"iter"
	"slices"
)

// Table has the sizes of one simulated process. Production has the nil Table, which keeps every
// usual size.
type Table struct {
	// Small has positive sizes by Name. A size without an entry keeps its usual value.
	Small map[string]int
	// OnCrossed is called in the host's turn.
	OnCrossed func(Name)
}

// OfHost returns the table of an engine's host, or nil if the host has none.
func OfHost(host any) *Table {
	if simulated, ok := host.(interface{ Sizes() *Table }); ok {
		return simulated.Sizes()
	}
	return nil
}

// Of returns the size to use, which is at most the usual one.
func (t *Table) Of(name Name, usual int) int {
	if t == nil {
		return usual
	}
	if small, ok := t.Small[string(name)]; ok {
		return min(small, usual)
	}
	return usual
}

// CrossedIf reports that the work has crossed a size, if the condition holds.
func (t *Table) CrossedIf(name Name, condition bool) {
	if t != nil && condition {
		t.OnCrossed(name)
	}
}

// Clamp returns how many of the wanted items fit into a size.
func (t *Table) Clamp(name Name, usual, wanted int) int {
	size := t.Of(name, usual)
	t.CrossedIf(name, wanted > size)
	return min(wanted, size)
}

// Exceeds reports whether a count is more than a size.
func (t *Table) Exceeds(name Name, usual, count int) bool { return t.Clamp(name, usual, count) < count }

// HasRoom reports whether a queue of the given length can take another item.
func (t *Table) HasRoom(name Name, usual, length int) bool { return !t.Exceeds(name, usual, length+1) }

// Chunk is slices.Chunk for a size. Each batch after the first crosses the size.
func Chunk[T any](t *Table, name Name, usual int, items []T) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		isLater := false
		for batch := range slices.Chunk(items, t.Of(name, usual)) {
			t.CrossedIf(name, isLater)
			if !yield(batch) {
				return
			}
			isLater = true
		}
	}
}
