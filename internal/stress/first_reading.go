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
	// EndingAtReading returns the subject whose runs that do so are errors. Unless it halts them
	// there, they go on to their end first.
	EndingAtReading(halts bool) finding.Subject
}

func (s *State) isKnownToMeasure() bool { return s.MetReading || s.Measured != "" }

// cautiousSubject reports false if runs may go on after a reading.
func (s *Search) cautiousSubject() (_ finding.Subject, isCautious bool) {
	subject, mayMeasure := s.Subject.(Measuring)
	if !mayMeasure || (s.State.isKnownToMeasure() && !s.State.ReadingIsFatal) {
		return s.Subject, false
	}
	return subject.EndingAtReading(!s.SharesVariables), true
}

// untilReading runs concurrent rounds. meetsReading says that they have to be repeated.
func (s *Search) untilReading(rounds func() error) (meetsReading bool, err error) {
	whole := s.Subject
	defer func() { s.Subject = whole }()
	var isCautious bool
	s.Subject, isCautious = s.cautiousSubject()
	err = rounds()
	switch {
	case !isCautious || !simos.EndedAtReading(err):
		return false, err
	case !s.State.ReadingIsFatal:
		s.State.MetReading = true
		return true, err
	}
	s.abandoned = "its runs read memory statistics, and a fatal error has followed that"
	return false, nil
}

// goesOnAfterFatal reports whether the runs that read nothing can still be searched.
func (s *Search) goesOnAfterFatal() bool {
	followsReading := s.Fatal.Violation.Measured != ""
	return followsReading && !s.SharesVariables && !s.Replay && !s.State.ReadingIsFatal
}

// subjectOf returns the subject for judging, shrinking and explaining the failures of a run, which
// may be that of a kept plan. The caller holds the mutex.
func (s *Search) subjectOf(outcome *finding.Outcome) finding.Subject {
	if outcome.Measures {
		return s.Subject
	}
	subject, _ := s.cautiousSubject()
	return subject
}
