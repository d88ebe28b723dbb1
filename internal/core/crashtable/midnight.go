package crashtable

// A run begins at midnight, and a fault delays the rest of its flow. A flow that dates something a
// few minutes back may then cross into another day, and fail for that reason alone.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Shiftable is a subject whose runs can begin at another time of day.
type Shiftable interface {
	Shifted(by time.Duration) finding.Subject
}

const (
	onlyAtMidnight = "At noon the same faults do not fail the flow"
	aboutMidnight  = onlyAtMidnight + ". Runs begin at midnight UTC, so look for a time that crosses into another day."
)

// checkTimeOfDay replays a finding at noon, if its flow has failed.
func (f *Finding) checkTimeOfDay() {
	subject, ok := f.failure.Subject.(Shiftable)
	if !ok || !f.failsFlow {
		return
	}
	atNoon, err := subject.Shifted(12*time.Hour).Run(f.failure.Outcome.Plan, f.failure.Outcome.Seed, world.Hooks{})
	if err != nil || atNoon.Abandoned != "" || len(atNoon.Unstruck) > 0 {
		return
	}
	cutsFlowShort := func(v finding.Violation) bool {
		return v.PlainName() != f.Invariant || outcome.CutsFlowShort(v.Subject)
	}
	if slices.ContainsFunc(atNoon.Violations, cutsFlowShort) {
		return
	}
	f.needsMidnight = true
	f.Note = strings.TrimSpace(f.Note + " " + aboutMidnight)
}
