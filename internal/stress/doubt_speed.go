package stress

// Whether a failure may follow from computing that takes almost no time. That is asked only of a
// test that measures memory, which often times its code too.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// readingGaps are two, since a test may also have an upper limit for the time.
var readingGaps = []time.Duration{time.Millisecond, 100 * time.Millisecond}

// mayNeedSpeed reports whether a run avoids the failure if its readings of the clock are further
// apart, and not by its schedule alone. The gaps also end a loop that runs for some time, and so
// hide the races in it.
func (s *Search) mayNeedSpeed(f *finding.Failure) bool {
	readsClock := len(f.Outcome.Journal.Goroutines.ClockReadings) > 0
	if !readsClock || f.Violation.Property == NoRace || !s.measures(f) {
		return false
	}
	seeds := seedsOf(f)
	passesIfSlower := slices.ContainsFunc(readingGaps, func(gap time.Duration) bool {
		control := simos.Control{ReadingGap: gap, Reseed: replaying(seeds)}
		outcome, err := f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{Control: control})
		return err == nil && avoids(outcome, f.Violation)
	})
	return passesIfSlower && !passesInAnotherOrder(f, f.Outcome.Seed)
}

// measures also asks the runs that pass, since a failure may end its own before the reading.
func (s *Search) measures(f *finding.Failure) bool {
	var othersDo bool
	s.locked(func() { othersDo = s.State.isKnownToMeasure() && !s.State.PassesWithoutReading })
	return f.Outcome.Measures || othersDo
}
