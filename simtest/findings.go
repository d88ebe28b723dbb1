package simtest

// Which failures of a search are news.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// acceptedBy returns the first entry of Options.Accept that may cover a failure, or -1.
func (s subject) acceptedBy(failure finding.Failure) int {
	fired := slices.DeleteFunc(slices.Clone(failure.Outcome.Plan.Faults), func(f faults.Fault) bool {
		return f.Point != "" && slices.Contains(failure.Outcome.Unstruck, f) // that of a notification can stay pending
	})
	return slices.IndexFunc(s.options.Accept, func(f Finding) bool {
		return f.describes(failure.Violation) && (!f.needsFault() || slices.ContainsFunc(fired, f.causedBy))
	})
}

// unaccepted returns the failures of one run that Options.Accept does not cover. Each may be of
// another run than the given one: of its plan without the accepted faults.
func (s subject) unaccepted(failures []finding.Failure) (rest []finding.Failure, err error) {
	covered := map[int][]finding.Violation{}
	s.uncounted = true
	for _, failure := range failures {
		entry := s.acceptedBy(failure)
		for entry >= 0 && s.options.Accept[entry].needsFault() {
			without := failure.Outcome.Plan
			without.Faults = slices.DeleteFunc(slices.Clone(without.Faults), s.options.Accept[entry].causedBy)
			if isFaultFree(without) {
				break
			}
			outcome, err := s.Run(without, failure.Outcome.Seed, world.Hooks{})
			if err != nil {
				return nil, err
			}
			outcome.Journal = nil
			again := s.failures(failure.Name, outcome)
			i := slices.IndexFunc(again, func(f finding.Failure) bool { return f.Violation.Property == failure.Violation.Property })
			if i < 0 {
				break
			}
			failure, entry = again[i], s.acceptedBy(again[i])
		}
		if entry < 0 {
			rest = append(rest, failure)
		} else {
			covered[entry] = append(covered[entry], failure.Violation)
		}
	}
	for entry, all := range covered {
		s.seen.accepted.add(entry, all...)
	}
	return rest, nil
}

// addFindings appends the failures whose finding is not yet among the known ones.
func addFindings(known []finding.Failure, failures ...finding.Failure) []finding.Failure {
	for _, failure := range failures {
		if !slices.ContainsFunc(known, func(f finding.Failure) bool { return f.Violation.SameFinding(failure.Violation) }) {
			known = append(known, failure)
		}
	}
	return known
}

// goesOn reports whether a run continues after a violation that is not accepted.
func (s subject) goesOn(v finding.Violation) bool {
	return s.options.KeepGoing && (s.stopAt == nil || !s.stopAt.SameFinding(v))
}
