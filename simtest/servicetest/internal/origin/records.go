package origin

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// What each record of a harm stands for, and how much it matters.

// isSurplus reports whether an item is only work that was done once more. An amount is not, since
// a second debit without its credit is no unused record.
func (h harm) isSurplus(it *item) bool {
	if it.record.IsExtra() {
		return !h.task.lacks(it) && !h.isUndeleted(it)
	}
	return h.isInTwice(it) && !hasChange(it, outcome.Higher, outcome.Lower)
}

// isDebris also holds for a detail beside a surplus record. Of two records that are nearly equal,
// the comparison may have taken either for the extra one.
func (h harm) isDebris(it *item) bool {
	isItsTwin := func(other *item) bool { return other.source() == it.source() && isExtra(other) && h.isSurplus(other) }
	return h.isSurplus(it) || (h.weightOf(it) == outcome.Detail && slices.ContainsFunc(h.records, isItsTwin))
}

// isUndeleted holds for an extra record of a source from which the step usually deletes.
func (h harm) isUndeleted(it *item) bool {
	return it.record.IsExtra() && h.task.count(it.source(), outcome.Record.IsExtra) > h.task.made(it.source())
}

func (h harm) isInTwice(it *item) bool {
	return slices.Contains(h.task.Twice.Clauses(), it.difference.Line)
}

func (h harm) isCallOfRepeat(it *item) bool { return it.difference.IsCall && h.isInTwice(it) }

func hasChange(it *item, kinds ...outcome.Kind) bool {
	return countChanges(*it.record, kinds...) > 0
}

// isPlainRepeat reports whether the step does that whenever it is sent again after its answer.
func (h harm) isPlainRepeat(it *item) bool {
	isSequential := h.step.IsResent && h.hasNoFault(it) && it.Coarse.Shape == outcome.Resent
	return h.origin.Shape == outcome.Resent && (isSequential || it.IsOfRepeat)
}

// undoesLaterStep reports whether a late copy has changed the work of a step that it has come
// after, in a way that two copies in a row do not.
func (h harm) undoesLaterStep(it *item) bool {
	if it.record == nil {
		return false
	}
	overlaps := func(r outcome.Record) bool {
		isShared := func(field string) bool { return slices.Contains(it.record.Fields, field) }
		return len(r.Fields) == 0 || len(it.record.Fields) == 0 || slices.ContainsFunc(r.Fields, isShared)
	}
	undoes := false
	for step, s := range h.run.Steps {
		twice := Task{Undone: h.tracer.task(step).Twice}
		if s.IsResent && twice.count(it.source(), overlaps) > 0 {
			return false
		}
		writesIt := func(later int) bool { return h.tracer.task(later).count(it.source(), overlaps) > 0 }
		undoes = undoes || slices.ContainsFunc(s.Follows, writesIt)
	}
	return undoes
}

func (h harm) weightOf(it *item) outcome.Weight {
	switch {
	case h.isPlainRepeat(it) && !h.breaksKey(), h.origin.Place().Shape == outcome.Stops && h.isCallOfRepeat(it):
		return outcome.PlainRepeat
	case h.origin.Step == outcome.TheStart, it.difference.Kind == outcome.AcceptedTwice: // two deletions may both succeed
		return outcome.Detail
	case h.origin.Shape == outcome.Unrecorded && h.refusal() != nil && !h.needsNoFault(): // a lost write says more
		return outcome.Word
	case it.record == nil, !isChanged(it), it.record.HasLink, it.record.Noun == state.Call:
		return outcome.Substantial
	case hasChange(it, outcome.Higher, outcome.Lower, outcome.Lacks, outcome.Repeats):
		return outcome.Substantial
	case hasChange(it, outcome.OtherWord):
		return outcome.Word
	}
	return outcome.Detail
}
