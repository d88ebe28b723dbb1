package origin

// Which harms are only the bookkeeping of a retry or of a restart.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// retryField matches a counter of tries, and the last error. Only its name tells such a field from
// a balance that a retry has changed twice.
var retryField = regexp.MustCompile(`(?i)(retr(y|ies)|attempts?|tries|fail(ure)?s?|errors?|err)(_?(count|made|message|msg|text))?$`)

// markBookkeeping overrides the class.
func (h harm) markBookkeeping() {
	if h.needsNoFault() || h.ending.Cause().IsDeploy() || len(h.records) < len(h.items) {
		return
	}
	areOfRetry := all(h.records, isOfRetry)
	areOfStart := all(h.records, h.isOfRestart)
	for _, it := range h.records {
		if areOfRetry {
			it.AsBookkeeping(it.source(), fieldsOf(it)...)
		} else if areOfStart {
			it.OfStart = keyOf(it)
		}
	}
}

func isOfRetry(it *item) bool {
	isOther := func(field string) bool { return !retryField.MatchString(field) }
	hasGrown := !hasChange(it, outcome.Lower, outcome.NotSet, outcome.Lacks)
	return len(it.record.Fields) > 0 && hasGrown && !slices.ContainsFunc(it.record.Fields, isOther)
}

func fieldsOf(it *item) (names []string) {
	for _, field := range it.record.Fields {
		names = append(names, it.source()+"."+strings.TrimSuffix(field, "[]"))
	}
	return names
}

// withoutRestart applies rule 0, and returns the other items. After a fault in the start-up, such a
// record may be a seed or a migration that was half done, so only other runs can clear it.
func (t *tracer) withoutRestart(items []*item) []*item {
	if t.run.Restart.FollowsStartUp || t.ending.Cause().IsDeploy() {
		return items
	}
	for _, it := range filter(items, t.isOfRestart) {
		it.Origin = outcome.Origin{Shape: outcome.Alters, Step: outcome.TheStart, Effect: it.source()}
		if isExtra(it) {
			it.Origin.Shape = outcome.LeavesExtra
		}
		it.Coarse = it.Origin
		it.Weight = outcome.Detail
		it.OfStart = keyOf(it)
		it.AsBookkeeping(outcome.TheStart, t.ignorable(it)...)
	}
	return filter(items, func(it *item) bool { return !it.IsBookkeeping })
}

// ignorable returns the source of a restart's record, unless a line that ignores it would hide the
// work of a step. A record that repeats may be a second invoice as well as a line of a log.
func (t *tracer) ignorable(it *item) []string {
	if it.difference.Kind == outcome.Repeats || t.isWrittenBySteps(it) {
		return nil
	}
	return []string{it.source()}
}

func (t *tracer) isWrittenBySteps(it *item) bool {
	return slices.ContainsFunc(t.work.Steps, func(task Task) bool { return task.fit(it) > 0 })
}

// isOfRestart holds for a record that a program has added or rewritten when it started again, and
// that no step can have written. A restart that undoes some work of the setup does real harm.
func (t *tracer) isOfRestart(it *item) bool {
	isItsTarget := func(target string) bool { return state.IsTarget(it.source(), target) }
	if it.record == nil || it.difference.IsCall {
		return false
	}
	if t.isWrittenBySteps(it) {
		return t.run.Restart.HasHappened && t.onlyStartsAdd(it)
	}
	isRewritten := isChanged(it) && !hasChange(it, outcome.NotSet, outcome.Lacks)
	isHarmless := isExtra(it) || (isRewritten && !slices.ContainsFunc(t.work.OfSetup, isItsTarget))
	// A job that the start has launched may still run when the first request arrives.
	isWritten := slices.ContainsFunc(t.run.Restart.Targets, isItsTarget) || t.work.Start.fit(it) > 0
	return isHarmless && t.run.Restart.HasHappened && isWritten
}

// onlyStartsAdd reports whether an item is a surplus record in a source that each start writes, and
// that the steps have written as often as usual. What a repeat of a step leaves too is that step's.
func (t *tracer) onlyStartsAdd(it *item) bool {
	if it.record == nil || !isExtra(it) || it.difference.IsCall {
		return false
	}
	isItsTarget := func(target string) bool { return state.IsTarget(it.source(), target) }
	isOfRepeat := func(task Task) bool { return slices.Contains(task.Twice.Clauses(), it.difference.Line) }
	if t.work.Start.fit(it) == 0 || slices.ContainsFunc(t.work.OfSetup, isItsTarget) || slices.ContainsFunc(t.work.Steps, isOfRepeat) {
		return false
	}
	var ofSteps, ofRestart int
	for step := range t.run.Steps {
		ofSteps += t.surplusIn(step, it.source())
	}
	for _, target := range t.run.Restart.Targets {
		if isItsTarget(target) {
			ofRestart++
		}
	}
	// A restart comes before the first step, or in the time of one.
	return (ofSteps == 0 || ofSteps == ofRestart) && ofSteps+t.surplusIn(start, it.source()) > 0
}

// surplusIn returns how much more often than usual a source is written in the time of a step.
func (t *tracer) surplusIn(step int, source string) (count int) {
	for _, effect := range t.run.step(step).Effects {
		if state.IsTarget(source, effect.Target) {
			count++
		}
	}
	return count - len(t.task(step).writesTo(source))
}

// keyOf returns outcome.Symptom.OfStart. The extra records of a log differ from run to run.
func keyOf(it *item) string {
	if isExtra(it) {
		return it.source()
	}
	return fmt.Sprint(it.source(), " ", it.record.Is)
}
