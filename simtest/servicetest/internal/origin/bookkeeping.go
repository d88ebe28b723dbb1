package origin

// Which harms are only the bookkeeping of a retry or of a restart.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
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
	areOfStart := all(h.records, h.isOfStart)
	for _, it := range h.records {
		it.IsOfStart = areOfStart
		switch {
		case areOfRetry:
			it.AsBookkeeping(it.source(), fieldsOf(it)...)
		case areOfStart && !h.run.Start.IsHit:
			it.AsBookkeeping(it.source(), it.source())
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

// isOfStart holds for more of some data that the start writes, and that no step does.
func (h harm) isOfStart(it *item) bool {
	writesIt := func(task Task) bool { return task.fit(it) > 0 }
	isMore := it.record.IsExtra() || hasChange(it, outcome.Higher, outcome.Later)
	return isMore && !it.difference.IsCall && writesIt(h.work.Start) && !slices.ContainsFunc(h.work.Steps, writesIt)
}
