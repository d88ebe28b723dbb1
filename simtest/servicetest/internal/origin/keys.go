package origin

// Which repeats a step's idempotency key should have prevented.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// breaksKey reports whether a harm is work that was done again under one key.
func (h harm) breaksKey() bool {
	isRepeated := h.origin.Shape == outcome.Resent || (h.origin.Shape == outcome.Duplicates && h.step.Tries > h.step.Copies)
	if !h.step.HasKey || !isRepeated || h.origin.Worker != "" {
		return false
	}
	return slices.ContainsFunc(h.records, func(it *item) bool {
		isWork := it.record.IsExtra() || spentWork(*it.record) > 0
		return isWork && !h.isNoteOfTry(it)
	})
}

// isNoteOfTry reports whether an item only logs or counts a request, as an application may before
// it looks at the key. Several tries raise a count by more than one, so the plain repeat decides.
// A note that is all the step does is its work.
func (h harm) isNoteOfTry(it *item) bool {
	isItsNote := func(d outcome.Difference) bool { return d.Line == it.difference.Line && d.IsNote() }
	isOtherWork := func(d outcome.Difference) bool { return d.Source != it.source() && !state.IsLog(d.Source) }
	isNote := state.IsLog(it.source()) || slices.ContainsFunc(h.task.Twice, isItsNote)
	return isNote && slices.ContainsFunc(h.task.Undone, isOtherWork)
}
