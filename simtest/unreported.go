package simtest

import (
	"fmt"
	"slices"
	"sync"
)

// An invariant that no process ever reports to cannot be violated. That is a mistake in the test.

// requiredReport is an invariant that some run must report to.
type requiredReport struct {
	invariant, method, where string
	reported                 func() bool
}

// requireReport registers an invariant that is vacuous unless a process calls the method.
func (w *World) requireReport(invariant, method, where string, reported func() bool) {
	w.requiredReports = append(w.requiredReports, requiredReport{invariant, method, where, reported})
}

// reportTracker tracks the invariants that no run has reported to yet. Concurrent runs share it.
type reportTracker struct {
	mutex    sync.Mutex
	missing  []requiredReport
	reported map[string]bool // by invariant
}

func (s *reportTracker) record(required []requiredReport) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, l := range required {
		same := func(other requiredReport) bool { return other.invariant == l.invariant }
		switch {
		case s.reported[l.invariant]:
		case l.reported():
			s.reported[l.invariant] = true
			s.missing = slices.DeleteFunc(s.missing, same)
		case !slices.ContainsFunc(s.missing, same):
			s.missing = append(s.missing, l)
		}
	}
}

// check returns an error if no run of the search reported to one of the invariants.
func (s *reportTracker) check() error {
	if len(s.missing) == 0 {
		return nil
	}
	l := s.missing[0]
	return fmt.Errorf("%w: no run called %s for %q; call it %s", ErrNothingHappens, l.method, l.invariant, l.where)
}
