package origin

// Which harms are only the bookkeeping of a retry.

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
	if h.needsNoFault() || h.ending.Cause().IsDeploy() || len(h.records) < len(h.items) || !all(h.records, isOfRetry) {
		return
	}
	for _, it := range h.records {
		it.AsBookkeeping(it.source(), fieldsOf(it)...)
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
