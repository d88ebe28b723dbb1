package stress

// The search keeps the best failure of each line, so that no failure hides another. A failure
// without a pause is better than one with a pause, and a short pause is better than a long one.

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// The first alwaysJudged failures at a line are judged, and then only the 16th, the 32nd and so
	// on.
	alwaysJudged = 8
	// otherSchedules is how many more runs must fail at a line, for that line to fail always.
	otherSchedules = 30
)

// wanted returns the failures of a run that match the target, and notes the others.
func (s *Search) wanted(outcome *finding.Outcome) []*finding.Failure {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	var failures []*finding.Failure
	for _, v := range outcome.Violations {
		if s.Target.Match(v) != finding.NoMatch {
			failures = append(failures, &finding.Failure{Name: Process, Subject: s.subjectOf(outcome), Outcome: outcome, Violation: v})
			continue
		}
		if !slices.ContainsFunc(s.State.Others, v.SameFinding) {
			s.State.Others = append(s.State.Others, identity(v))
		}
		if classOf(outcome.Plan, v) == Fails || isCrash(v) { // a pause seldom excuses a crash
			s.State.addVariant(outcome, v)
		}
	}
	return failures
}

// record judges the failures of a run, with as few further runs as it can. isFirst marks the test's
// first run.
func (s *Search) record(outcome *finding.Outcome, isFirst bool) {
	for _, f := range s.wanted(outcome) {
		class := classOf(f.Outcome.Plan, f.Violation)
		if class == Passes {
			continue
		}
		if s.Line(f.Violation).Class == "" && s.mayBeLeftover(f) {
			s.locked(func() { s.isMisled = true })
			continue
		}
		known := s.count(f.Violation)
		switch {
		case known.Class == Fails, known.Class == AlwaysFails:
		case class == Fails && isFirst && !isDoubtful(f) && s.failsAlways(f):
			s.add(f, AlwaysFails)
		case class == Fails:
			s.add(f, Fails)
		case class == Timing:
			s.add(f, Timing)
		case known.Class != "" && time.Now().After(s.deadline):
			// There is no time to look for a smaller margin.
		case known.Class == "", known.Failures <= alwaysJudged, isPowerOfTwo(known.Failures), s.Target != nil:
			s.recordPause(f, known.Margin)
		}
	}
	s.noteVariants(outcome)
}

func isPowerOfTwo(n int) bool { return n&(n-1) == 0 }

// count counts a failure at its line, and returns what is known about that line.
func (s *Search) count(v finding.Violation) FailingLine {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	line := s.State.failingLine(v)
	line.Failures++
	return *line
}

// recordPause judges a failure whose plan has a pause. margin is the best one of its line, or 0.
func (s *Search) recordPause(f *finding.Failure, margin time.Duration) {
	slow := again(f, only(f, pausesOf(f.Outcome.Plan)...), world.Hooks{})
	if slow != nil && len(pausesOf(slow.Outcome.Plan)) > 1 {
		// Pauses may add up, so their length says nothing until the needless ones are dropped.
		slow = cmp.Or(s.shrink(slow), unfinished(slow))
	}
	switch {
	case slow == nil: // it needs switches too
		f = s.shrink(f)
	case slow.Unfinished:
		s.add(slow, judge(slow))
		return
	case margin > 0 && margin <= longestPause(slow.Outcome.Plan):
		// If the test passes with 80% of the best known margin, this pause is no better.
		f = withSpan(slow, margin*4/5)
	default:
		f = slow
	}
	if f == nil {
		return
	}
	f = shortestPause(f, s.deadline.Add(s.ShrinkBudget))
	f.Shrunk = true
	class := judge(f)
	if s.Target != nil && class == Timing && isCloseCall(f) {
		s.locked(func() { s.State.CloseCall = closeCallText(f) })
		return
	}
	s.add(f, class)
}

// shrink returns nil if the time for shrinking in this slice is spent.
func (s *Search) shrink(f *finding.Failure) *finding.Failure {
	var left time.Duration
	s.locked(func() { left = s.ShrinkBudget - s.shrinking })
	if left <= 0 {
		return nil
	}
	began := time.Now()
	defer s.locked(func() { s.shrinking += time.Since(began) })
	return f.ShrinkWithin(left)
}

// failsAlways reports whether the line of a failure fails under other schedules and seeds too.
func (s *Search) failsAlways(f *finding.Failure) bool {
	const leastSchedules = 3
	if f.Violation.Property == NoRace {
		return false // a race is the program's own, whatever the simulation does
	}
	deadline := time.Now().Add(s.ShrinkBudget)
	someEnded := false
	for i := 1; i <= otherSchedules; i++ {
		if i > leastSchedules && !s.TriesAllSchedules && time.Now().After(deadline) {
			break
		}
		plan := planOf(&faults.Interleaving{Variant: cycle[i%len(cycle)].variant})
		outcome, err := s.run(surveying, Trial{Plan: plan, Seed: s.Seed + uint64(i)}, world.Hooks{})
		if outcome != nil && !slices.ContainsFunc(outcome.Violations, f.Violation.SameFinding) {
			return false
		}
		someEnded = someEnded || simos.EndedAtReading(err)
	}
	s.locked(func() { s.State.MayNotFailAlways = s.State.MayNotFailAlways || someEnded })
	return true
}

// add makes a failure of the search the one that is reported for its line, unless a better one is
// known.
func (s *Search) add(f *finding.Failure, class Class) {
	if !s.improve(f, s.withDoubt(f, class, s.doubts)) {
		return
	}
	class = s.Line(f.Violation).Class
	s.locked(func() {
		s.found = slices.DeleteFunc(s.found, func(other *finding.Failure) bool { return other.Violation.SameFinding(f.Violation) })
		s.found = append(s.found, f)
		s.hasNews = s.hasNews || class != Timing
		if class == Fails && s.Found != nil {
			s.Found(f)
		}
	})
}

// improve records the class of a failure at its line. It reports false if a better one is known.
func (s *Search) improve(f *finding.Failure, class Class) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	line := s.State.failingLine(f.Violation)
	var margin time.Duration
	if class == Timing {
		margin = marginOf(f.Outcome.Plan)
	}
	switch {
	case line.Class == Fails, line.Class == AlwaysFails:
		return false
	case line.Class == Doubtful && class != Fails:
		return false
	case line.Class == Timing && class == Timing && margin >= line.Margin:
		return false
	case class == Timing && margin < s.Margin:
		class = Fails
	}
	line.Class = class
	line.FirstRun = cmp.Or(line.FirstRun, s.State.Runs) // another search may have told of the line
	line.Margin = margin
	line.Exact = s.Target != nil && s.Target.Match(f.Violation) >= finding.InStack
	return true
}

// Line returns what the search knows about the line of a violation.
func (s *Search) Line(v finding.Violation) FailingLine {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return *s.State.failingLine(v)
}

// LeavesStateBehind reports whether the test's first run, which has passed, shows a violation if it
// is repeated now. Then runs share something, and the violation may be of no run alone.
func (s *Search) LeavesStateBehind(v finding.Violation) bool {
	if !s.State.FirstRunPassed {
		return false
	}
	outcome, err := s.Subject.Run(planOf(&faults.Interleaving{}), s.Seed, world.Hooks{})
	return err == nil && slices.ContainsFunc(outcome.Violations, v.SameFinding)
}
