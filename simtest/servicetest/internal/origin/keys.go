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

// isNoteOfTry reports whether an item may only log or count a request, as an application may before
// it looks at the key. If a plain repeat skips nothing, the later writes show the broken key better
// than the first does.
func (h harm) isNoteOfTry(it *item) bool {
	isFirst := func(source string) bool {
		first := h.task.Writes[0]
		return state.IsTarget(source, first.Target) || slices.ContainsFunc(first.written, func(object string) bool { return state.MayBeObject(source, object) })
	}
	isLaterWork := func(d outcome.Difference) bool {
		return !isFirst(d.Source) && len(d.Records) > 0 && d.Records[0].IsExtra()
	}
	isRepeated := len(h.task.Writes) > 0 && !it.difference.IsCall && slices.Contains(h.task.Twice.Subjects(), it.source())
	return slices.Contains(h.task.Logs(), it.source()) || (isRepeated && isFirst(it.source()) && slices.ContainsFunc(h.task.Twice, isLaterWork))
}
