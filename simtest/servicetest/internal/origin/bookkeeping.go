package origin

// Which harms are only the bookkeeping of a retry.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// errorField matches the last error, and a counter of errors.
var errorField = regexp.MustCompile(`(?i)(fail(ure)?s?|errors?|err)(_?(count|made|message|msg|text))?$`)

// markBookkeeping overrides the class.
func (h harm) markBookkeeping() {
	if h.needsNoFault() || h.ending.Cause().IsDeploy() || len(h.records) < len(h.items) || !all(h.records, isOfRetry) {
		return
	}
	for _, it := range h.records {
		it.AsBookkeeping(it.source(), fieldsOf(it)...)
	}
}

// isOfRetry holds if only measures and errors of the request differ, and none has fallen.
func isOfRetry(it *item) bool {
	isOther := func(field string) bool { return !state.IsMeasure(field) && !errorField.MatchString(field) }
	hasGrown := !it.record.IsShorter && !hasChange(it, outcome.Lower, outcome.NotSet, outcome.Lacks)
	return len(it.record.Fields) > 0 && hasGrown && !slices.ContainsFunc(it.record.Fields, isOther)
}

func fieldsOf(it *item) (names []string) {
	for _, field := range it.record.Fields {
		names = append(names, it.source()+"."+strings.TrimSuffix(field, "[]"))
	}
	return names
}
