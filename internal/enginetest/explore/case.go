package explore

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Case is a workload, a plan and a seed: everything that determines a run.
type Case struct {
	Workload scenarios.Workload
	Plan     faults.Plan
	Seed     uint64
}

// With returns the case with further faults.
func (c Case) With(more ...faults.Fault) Case {
	c.Plan.Faults = slices.Concat(c.Plan.Faults, more)
	return c
}

// Run runs the case to its end, with a bug planted or the zero Bug.
func (c Case) Run(bug scenarios.Bug) (*scenarios.Run, error) {
	return c.Workload.Run(c.Plan, c.Seed, bug)
}

// firstLook is when a run without an end of its own is first judged. Nearly all are over by then.
const firstLook = 10 * time.Minute

// Judge runs the case, and checks all invariants. A broken engine would keep the run polling for
// twelve hours, for an event that it has lost. So the run first ends early, and is repeated whole
// only if it was cut short without a violation.
func (c Case) Judge(bug scenarios.Bug) (*Outcome, error) {
	if w := c.Workload; w.CloseAt == 0 && w.RunUntil+w.StayFor <= firstLook/2 && w.LegacyPublishers == 0 {
		w.CloseAt = firstLook
		outcome, err := Load{w, bug}.Run(c.Plan, c.Seed)
		if err != nil {
			return nil, err
		}
		if events := outcome.Journal.Events; events[len(events)-1].Time < firstLook {
			outcome.Workload.CloseAt = 0
			return outcome, nil
		}
		// A handler or a transaction may be under way, so the early closing is not judged.
		isOfClosing := func(v properties.Violation) bool { return strings.HasPrefix(v.Property, "I13 ") }
		if outcome.Violations = slices.DeleteFunc(outcome.Violations, isOfClosing); len(outcome.Violations) > 0 {
			return outcome, nil
		}
		outcome.Journal.Recycle()
	}
	return Load{c.Workload, bug}.Run(c.Plan, c.Seed)
}
