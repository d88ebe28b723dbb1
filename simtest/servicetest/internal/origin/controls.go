package origin

// What a control run shares with a run is not the doing of any step.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

const theFlow = "the flow"

// withoutDelay applies rule 0 to what the control run has shown, and returns the other items.
func (t *tracer) withoutDelay(items []*item) []*item {
	if t.run.IsAheadOfDelay {
		return items
	}
	isOfDelay := func(it *item) bool { return slices.Contains(t.run.OfDelay, it.difference.Line) }
	for _, it := range filter(items, isOfDelay) {
		it.Origin = outcome.Origin{Shape: outcome.Delayed, Step: outcome.ADelay, Effect: theFlow}
		if it.record != nil {
			it.Origin.Effect = it.source()
			it.Weight = outcome.Detail // so that the flow's failure leads
		}
		it.Coarse = it.Origin
		it.Severity = outcome.DependsOnTime
	}
	return filter(items, func(it *item) bool { return !isOfDelay(it) })
}

// withoutRestart applies rule 0 to what a mere restart does, and returns the other items.
func (t *tracer) withoutRestart(items []*item) []*item {
	isOfRestart := func(it *item) bool {
		return it.record != nil && t.work.shares(t.run.OfRestart, it.difference, *it.record)
	}
	for _, it := range filter(items, isOfRestart) {
		it.Origin = outcome.Origin{Shape: outcome.Alters, Step: outcome.TheStart, Effect: it.source()}
		if isExtra(it) {
			it.Origin.Shape = outcome.LeavesExtra
		} else if isMissing(it) {
			it.Origin.Shape = outcome.Loses
		}
		it.Coarse = it.Origin
		it.IsOfRestart = true
		it.Severity = outcome.ToldSuccess
		it.Weight = outcome.Detail
		if t.work.IsBookkeeping(it.source(), *it.record) {
			it.Severity = outcome.LeftBehind
			it.Sites = []string{"bookkeeping of a restart"}
		}
	}
	return filter(items, func(it *item) bool { return !it.IsOfRestart })
}

// IsBookkeeping reports whether a restart does no harm by a record: it adds one, or rewrites one
// that neither the setup nor a step has written.
func (w Work) IsBookkeeping(source string, r outcome.Record) bool {
	isOfSetup := slices.ContainsFunc(w.OfSetup, func(target string) bool { return state.IsTarget(source, target) })
	isOfStep := slices.ContainsFunc(w.Steps, func(task Task) bool {
		return task.count(source, func(own outcome.Record) bool { return own.Was == r.Was }) > 0
	})
	isRewritten := !r.IsMissing() && countChanges(r, outcome.NotSet, outcome.Lacks) == 0
	return r.IsExtra() || (isRewritten && !isOfSetup && !isOfStep)
}

// WithoutPeriodic drops the differences that a run without faults has too, if it lasts longer. It
// keeps the loss of a step's record, which a late cleanup would otherwise hide.
func (w Work) WithoutPeriodic(o, ofLongRun outcome.Outcome) outcome.Outcome {
	return slices.DeleteFunc(slices.Clone(o), func(d outcome.Difference) bool {
		isOwn := func(r outcome.Record) bool {
			return !w.shares(ofLongRun, d, r) || (r.IsMissing() && w.writers(d.Source) > 0)
		}
		return len(d.Records) > 0 && !slices.ContainsFunc(d.Records, isOwn)
	})
}

// shares reports whether a control run has the same difference. Where steps write too, it must be
// in the same record.
func (w Work) shares(control outcome.Outcome, d outcome.Difference, r outcome.Record) bool {
	isSame := func(other outcome.Record) bool { return other.Was == r.Was && other.Is == r.Is }
	return slices.ContainsFunc(control, func(other outcome.Difference) bool {
		return other.Line == d.Line && (w.writers(d.Source) == 0 || slices.ContainsFunc(other.Records, isSame))
	})
}

// writers counts the steps that write a source.
func (w Work) writers(source string) (count int) {
	for _, task := range w.Steps {
		if len(task.writesTo(source)) > 0 || slices.Contains(task.Undone.Subjects(), source) {
			count++
		}
	}
	return count
}
