package stress

// What the search of a test carries from one slice to the next.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// State is the progress of the search of one test.
type State struct {
	// Runs and Rounds count those of all slices so far.
	Runs, Rounds int
	// Passed counts the runs that have had no failure at all.
	Passed int
	// Complete says that more rounds promise little.
	Complete bool
	// Concurrent says that two goroutines of the test can run at once.
	Concurrent bool
	// Timed says that a timer was pending at some visit, so a pause can change the run.
	Timed bool
	// Chooses says that the seed decides something, such as the order of a map.
	Chooses bool
	// Starts counts the starts of the clock that are worth a run, and StartsTried those that had
	// one.
	Starts, StartsTried int
	// InitCosts has the package initializers that have taken most of a run, by their line.
	InitCosts map[string]InitCost
	// Measured names a function with which some run has read memory statistics.
	Measured string `json:",omitempty"`
	// MetReading says that a round has been ended at such a reading. Later ones go on there.
	MetReading bool `json:",omitempty"`
	// ReadingIsFatal says that one has led to a fatal error, so that later rounds end there again.
	ReadingIsFatal bool `json:",omitempty"`
	// PassesWithoutReading says that some run has had neither a failure nor such a reading.
	PassesWithoutReading bool `json:",omitempty"`
	// MayHaveLeftovers says that a run has read them and shares variables with the later ones.
	// FromCleanStart has the failures up to and including that run.
	MayHaveLeftovers bool                `json:",omitempty"`
	FromCleanStart   []finding.Violation `json:",omitempty"`
	// MayNotFailAlways says that a line has the class AlwaysFails although some of the runs that
	// should show that were ended at a reading.
	MayNotFailAlways bool `json:",omitempty"`
	// FirstRunPassed says that the run of the first round had no failure.
	FirstRunPassed bool
	// Finished says that some run has had a verdict, and was not abandoned.
	Finished bool

	// Lines is the largest number of lines that one run has passed.
	Lines int
	// Pairs maps each pair of lines in the code under test between which goroutines have switched,
	// by its hash, to the round that first reached it.
	Pairs map[uint64]int
	// Strategies has the bookkeeping of each strategy, by its name.
	Strategies map[string]*Effort
	// PassedBy counts the rounds that have passed each branch.
	PassedBy map[line]int

	// Failing lists the lines that have failed.
	Failing []FailingLine
	// Others lists the failures that Options.Target has not matched, one for each line.
	Others []finding.Violation
	// CloseCall describes a match that does not count: see isCloseCall.
	CloseCall string
	// Variants has a run for each subtest and message with which a line has failed. In an aimed
	// search it has one for each of Others that needs no pause.
	Variants []Variant
}

// Effort is what the search has spent on one strategy.
type Effort struct {
	// Visits is the cost of the strategy's runs.
	Visits int
	// Tries counts how often the strategy has chosen each line.
	Tries map[line]int
}

// FailingLine is what the search knows about one line that has failed.
type FailingLine struct {
	// Violation identifies the line. It has no message.
	Violation finding.Violation
	// Class is empty until a failure at the line has been judged.
	Class  Class
	Margin time.Duration
	// Exact says that Options.Target names this very line.
	Exact bool
	// Failures counts the failing runs, and FirstRun is the number of the first.
	Failures, FirstRun int
}

func (s *State) prepare() {
	if s.Pairs == nil {
		s.Pairs = map[uint64]int{}
	}
	if s.Strategies == nil {
		s.Strategies = map[string]*Effort{}
	}
	if s.PassedBy == nil {
		s.PassedBy = map[line]int{}
	}
}

func (s *State) effort(strategy string) *Effort {
	if s.Strategies[strategy] == nil {
		s.Strategies[strategy] = &Effort{Tries: map[line]int{}}
	}
	return s.Strategies[strategy]
}

// failingLine returns the record of a violation's line, which it adds if need be. The pointer is
// valid until the next call.
func (s *State) failingLine(v finding.Violation) *FailingLine {
	i := slices.IndexFunc(s.Failing, func(known FailingLine) bool { return known.Violation.SameFinding(v) })
	if i < 0 {
		i = len(s.Failing)
		s.Failing = append(s.Failing, FailingLine{Violation: identity(v), FirstRun: s.Runs})
	}
	return &s.Failing[i]
}

// identity keeps only the fields by which violations are compared, and those that say whose they
// are.
func identity(v finding.Violation) finding.Violation {
	return finding.Violation{
		Property: v.Property, Process: v.Process, Site: v.Site, At: v.At, Also: v.Also, Subject: v.Subject, Lock: v.Lock,
		Test: v.Test, Assertion: v.Assertion, OffTarget: v.OffTarget,
	}
}

// NewPairs counts the pairs of lines that the second half of the rounds has reached first.
func (s *State) NewPairs() int {
	count := 0
	for _, round := range s.Pairs {
		if round >= s.Rounds/2 {
			count++
		}
	}
	return count
}

// lastNewPair returns the last round that has reached a new pair of lines.
func (s *State) lastNewPair() int {
	last := 0
	for _, round := range s.Pairs {
		last = max(last, round)
	}
	return last
}

// bestMatch returns the failing line that answers a target best, or nil.
func (s *State) bestMatch() *FailingLine {
	var best *FailingLine
	for i := range s.Failing {
		candidate := &s.Failing[i]
		if candidate.Class == "" {
			continue
		}
		if best == nil || candidate.Compare(*best) < 0 {
			best = candidate
		}
	}
	return best
}

// Compare orders two failures that match a target. The very line comes first, then the very
// message, then a failure without a pause, and then the shorter pause.
func (l FailingLine) Compare(other FailingLine) int {
	switch {
	case l.Exact && !other.Exact:
		return -1
	case other.Exact && !l.Exact:
		return 1
	case other.IsReworded() && !l.IsReworded():
		return -1
	case l.IsReworded() && !other.IsReworded():
		return 1
	}
	return cmp.Compare(l.Margin, other.Margin)
}

// IsReworded reports whether only the line of the failure matches the target.
func (l FailingLine) IsReworded() bool {
	return finding.Exact-finding.Match(l.Violation.OffTarget) == finding.Reworded
}

// Know adds the results of other searches of the same test, which this one has to beat.
func (s *State) Know(lines []FailingLine) {
	s.Failing = slices.Clone(s.Failing)
	for _, line := range lines {
		own := s.failingLine(line.Violation)
		if own.Class == "" || (own.Class == Timing && line.Margin < own.Margin) {
			own.Class = line.Class
			own.Margin = line.Margin
			own.Exact = line.Exact
		}
	}
}
