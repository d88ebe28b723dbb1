package origin

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// How much a harm matters, by what the client was told.

func (h harm) severity() outcome.Severity {
	isRetried := func(s Step) bool { return s.Tries > s.Copies }
	isSurplus := all(h.records, h.isSurplus)
	isRetry := h.step.IsBroken || h.ending.Cause().Kind == injection.UnknownResult // a driver retries too
	switch shape := h.origin.Shape; {
	case h.ending.Cause().IsDeploy():
		return outcome.WrongInDeploy
	case shape == outcome.Resent:
		return outcome.AtLeastOnce
	case h.needsNoFault():
		return outcome.WrongWithoutFault
	case shape == outcome.NeverExpires, slices.ContainsFunc(h.items, neverEnds):
		return outcome.Stuck
	case h.refusal() != nil, h.isOfFailedRead():
		return h.severityOfRefusal()
	case h.items[0].difference.Kind == outcome.RefusedForLong:
		return outcome.Refused
	case shape == outcome.Races && slices.ContainsFunc(h.run.Steps, isRetried): // with a try that the client gave up
		return outcome.AtLeastOnce
	case isSurplus && shape == outcome.Duplicates && (isRetry || h.records[0].difference.IsCall):
		return outcome.AtLeastOnce
	case isSurplus && h.step.IsBroken:
		return outcome.LeftBehind
	}
	return outcome.ToldSuccess
}

func (h harm) severityOfRefusal() outcome.Severity {
	isOutright := h.origin.Shape == outcome.Unrecorded && (h.step.Tries == 1 || h.step.isRefusedOutright())
	if isOutright || len(h.records) == 0 || all(h.records, h.isSurplus) {
		return outcome.Refused
	}
	return outcome.Stuck
}

func neverEnds(it *item) bool {
	kinds := []outcome.Kind{outcome.NotSettled, outcome.SetupFails, outcome.MigrationFails, outcome.CannotStart, outcome.FlowHangs}
	return it.difference.IsOfHang || slices.Contains(kinds, it.difference.Kind)
}

// isSurplus reports whether an item is only work that was done once more. An amount is not, since
// a second debit without its credit is no unused record.
func (h harm) isSurplus(it *item) bool {
	if it.record.IsExtra() {
		return !h.task.lacks(it)
	}
	return h.isInTwice(it) && !hasChange(it, outcome.Higher, outcome.Lower)
}

func (h harm) isInTwice(it *item) bool {
	return slices.Contains(h.task.Twice.Clauses(), it.difference.Line)
}

func hasChange(it *item, kinds ...outcome.Kind) bool {
	return slices.ContainsFunc(it.record.Changes, func(k outcome.Kind) bool { return slices.Contains(kinds, k) })
}

func (h harm) weightOf(it *item) outcome.Weight {
	isSequential := h.step.IsResent && h.hasNoFault(it) && it.Coarse.Shape == outcome.Resent
	switch {
	case h.origin.Shape == outcome.Resent && (isSequential || it.IsOfRepeat):
		return outcome.PlainRepeat
	case h.origin.Step == outcome.TheStart:
		return outcome.Detail
	case it.record == nil, !isChanged(it), it.record.HasLink, it.record.Noun == state.Call:
		return outcome.Substantial
	case hasChange(it, outcome.Higher, outcome.Lower, outcome.Lacks, outcome.Repeats):
		return outcome.Substantial
	case hasChange(it, outcome.OtherWord):
		return outcome.Word
	}
	return outcome.Detail
}
