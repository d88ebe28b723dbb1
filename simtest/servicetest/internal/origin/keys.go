package origin

// Which repeats a step's idempotency key should have prevented.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// breaksKey reports whether a harm is work that was done again under one key. An application may
// log each request before it looks at the key. So a record that the step writes again whenever it
// is sent twice counts only if the step then does all its work again.
func (h harm) breaksKey() bool {
	isRepeated := h.origin.Shape == outcome.Resent || (h.origin.Shape == outcome.Duplicates && h.step.Tries > h.step.Copies)
	if !h.step.HasKey || !isRepeated || h.origin.Worker != "" {
		return false
	}
	twice := h.task.Twice.Subjects()
	isDoneOnce := func(d outcome.Difference) bool {
		isWork := func(r outcome.Record) bool { return anyWork(r) > 0 }
		return slices.ContainsFunc(d.Records, isWork) && !slices.Contains(twice, d.Source)
	}
	isLogged := slices.ContainsFunc(h.task.Undone, isDoneOnce)
	return slices.ContainsFunc(h.records, func(it *item) bool {
		isWork := it.record.IsExtra() || spentWork(*it.record) > 0
		return isWork && (it.difference.IsCall || !isLogged || !slices.Contains(twice, it.source()))
	})
}
