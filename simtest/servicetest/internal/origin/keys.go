package origin

// Which repeats a step's idempotency key should have prevented.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// breaksKey reports whether a harm is work that was done again under one key. An application may
// log each request before it looks at the key, so a log counts only if it is all the work.
func (h harm) breaksKey() bool {
	isRepeated := h.origin.Shape == outcome.Resent || (h.origin.Shape == outcome.Duplicates && h.step.Tries > h.step.Copies)
	if !h.step.HasKey || !isRepeated || h.origin.Worker != "" {
		return false
	}
	hasOtherWork := slices.ContainsFunc(h.task.Undone, func(d outcome.Difference) bool { return !state.IsLog(d.Source) })
	return slices.ContainsFunc(h.records, func(it *item) bool {
		isWork := it.record.IsExtra() || spentWork(*it.record) > 0
		return isWork && !(hasOtherWork && state.IsLog(it.source()))
	})
}
