package stress

// Fixed memory figures can lead a run to a fatal error, or past a check, and so hide or distort
// another run's failure. So runs end at a reading until the search itself has met one, and has
// reported what it has found by then.

import (
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Measuring is a subject that may read memory statistics.
type Measuring interface {
	// EndingAtReading returns the subject whose runs end there, with an error.
	EndingAtReading() finding.Subject
}

func (s *State) isKnownToMeasure() bool { return s.MetReading || s.Measured != "" }

// untilReading runs concurrent rounds. meetsReading says that they have to be repeated.
func (s *Search) untilReading(rounds func() error) (meetsReading bool, err error) {
	subject, mayMeasure := s.Subject.(Measuring)
	if !mayMeasure || s.State.isKnownToMeasure() {
		return false, rounds()
	}
	whole := s.Subject
	s.Subject = subject.EndingAtReading()
	err = rounds()
	s.Subject = whole
	s.State.MetReading = simos.EndedAtReading(err)
	return s.State.MetReading, err
}

// subjectOf returns the subject for judging, shrinking and explaining the failures of a run, which
// may be that of a kept plan. The caller holds the mutex.
func (s *Search) subjectOf(outcome *finding.Outcome) finding.Subject {
	subject, mayMeasure := s.Subject.(Measuring)
	if !mayMeasure || outcome.Measures || s.State.isKnownToMeasure() {
		return s.Subject
	}
	return subject.EndingAtReading()
}
