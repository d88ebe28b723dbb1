package stress

// The strategy that lets a second, a day or a month turn right after a test has read the clock.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// turnOfCalendar is the name of the strategy.
const turnOfCalendar = "turn of a second, day or month"

// turns are the ends of a second, a day and a month. March has a day that both its neighbours lack.
var turns = []time.Time{
	time.Date(2026, time.February, 11, 10, 17, 24, 0, time.Local),
	time.Date(2026, time.February, 12, 0, 0, 0, 0, time.Local),
	time.Date(2026, time.April, 1, 0, 0, 0, 0, time.Local),
}

// calendarWidth stands in for the margin of a failure that needs a certain start. It is longer than
// any pause, so such a failure ranks last and is never below Options.Margin.
const calendarWidth = 24 * time.Hour

// startsFor counts the starts that are worth trying for a run's readings of the clock.
func startsFor(readings []time.Duration) int { return len(turns) * len(readings) }

// roundsPerStart is how many rounds share one start. A concurrent test is more likely to fail by
// its schedule than by the date.
func (s *State) roundsPerStart() int {
	if s.Concurrent {
		return len(cycle)
	}
	return 1
}

// nextStart returns the plan with the next start that is untried, if there is any. variant is that
// of the surveyed run.
func (s *State) nextStart(variant int, readings []time.Duration) (faults.Plan, bool) {
	if s.StartsTried >= startsFor(readings) {
		return faults.Plan{}, false
	}
	turn := turns[s.StartsTried%len(turns)]
	reading := readings[s.StartsTried/len(turns)]
	s.StartsTried++
	plan := planOf(&faults.Interleaving{Variant: variant})
	plan.Machine.Start = turn.Add(-reading - hooks.SimReadingTime/2).UTC()
	return plan, true
}

// startOf returns the start that a plan asks for, or zero.
func startOf(plan faults.Plan) time.Time {
	if plan.Machine == nil {
		return time.Time{}
	}
	return plan.Machine.Start
}

// marginOf returns the margin of a failure of the class Timing.
func marginOf(plan faults.Plan) time.Duration {
	if !Pauses(plan) && !startOf(plan).IsZero() {
		return calendarWidth
	}
	return longestPause(plan)
}
