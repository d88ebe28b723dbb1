package origin

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Two facts class a step that has failed: what its client was told, and how much of its work is
// stored. The failure is minor if that is all of the work, or none.

// refusal returns the item which says that the step was not accepted, or nil.
func (h harm) refusal() *item {
	for _, it := range h.items {
		if it.step == h.owner && it.difference.Kind == outcome.OtherAnswer && !h.step.IsAccepted {
			return it
		}
	}
	return nil
}

// isRefused also holds if the step's answer has another origin than this harm.
func (h harm) isRefused() bool {
	isItsAnswer := func(d outcome.Difference) bool { return d.Kind == outcome.OtherAnswer && d.Subject == h.step.Name }
	return h.refusal() != nil || (!h.step.IsAccepted && slices.ContainsFunc(h.ending.Outcome, isItsAnswer))
}

// isBlocked reports whether the step's work is missing because a failed try keeps its retry out.
func (h harm) isBlocked() bool {
	return h.step.IsRefusedByRemains && !h.hasEachWrite() && slices.ContainsFunc(h.records, h.task.lacks)
}

// isCompleted reports whether an earlier try has done the work of a step whose retry is refused.
func (h harm) isCompleted() bool {
	return h.step.IsRetryRefused && h.hasEachWrite() && !slices.ContainsFunc(h.records, h.task.lacks)
}

// hasEachWrite is false for a handler whose writes the journal does not show.
func (h harm) hasEachWrite() bool {
	writes := slices.DeleteFunc(slices.Clone(h.task.Writes), func(w Write) bool { return w.InBackground || w.IsInferred || w.Read != "" })
	return len(writes) > 0 && !slices.ContainsFunc(writes, func(w Write) bool { return h.surplus(h.owner, w, false) < 0 })
}

// isOfFailedRead is like refusal for a request by GET that writes, such as the end of a login.
func (h harm) isOfFailedRead() bool {
	return h.run.FailedRead != "" && slices.ContainsFunc(h.items, func(it *item) bool { return it.difference.Kind == outcome.FlowFails })
}

// isHalfDone reports whether a step that has failed has stored some of its work, but not all.
func (h harm) isHalfDone() bool {
	failsAtWrite := slices.ContainsFunc(h.task.Writes, func(w Write) bool { return w.Point == h.run.Point })
	switch {
	case len(h.records) == 0, all(h.records, h.isSurplus):
		return false
	case h.origin.Step == h.run.FailedRead && !h.isOfFailedRead():
		return len(h.step.OfReads) > 0
	case !h.step.isRefusedOutright(): // whatever a try has written, it keeps the retry out
		return h.origin.Shape != outcome.Unrecorded || h.hasStored(anyWork)
	case failsAtWrite:
		return h.hasStored(anyWork)
	}
	// A check has failed. A record that was made before a check is usually one of the visit.
	return h.hasStored(spentWork)
}

// hasStored reports whether the run lacks less of some source than the step usually writes to it.
func (h harm) hasStored(measure func(outcome.Record) int) bool {
	stored := map[string]int{}
	for _, d := range h.task.Undone {
		for _, r := range d.Records {
			stored[d.Source] += measure(r)
		}
	}
	for _, it := range h.items {
		if it.record != nil {
			stored[it.source()] -= max(1, measure(*it.record))
		}
	}
	return slices.ContainsFunc(h.task.Undone, func(d outcome.Difference) bool { return stored[d.Source] > 0 })
}

// spentWork counts the deletion and the amounts that a record of Task.Undone stands for.
func spentWork(r outcome.Record) int {
	if r.IsExtra() {
		return 1
	}
	return countChanges(r, outcome.Higher, outcome.Lower)
}

// anyWork counts everything but details, such as the last use of a token.
func anyWork(r outcome.Record) int {
	if r.IsMissing() {
		return 1
	}
	return spentWork(r) + countChanges(r, outcome.OtherWord, outcome.OtherTarget, outcome.Lacks)
}

func countChanges(r outcome.Record, kinds ...outcome.Kind) (count int) {
	for _, kind := range r.Changes {
		if slices.Contains(kinds, kind) {
			count++
		}
	}
	return count
}
