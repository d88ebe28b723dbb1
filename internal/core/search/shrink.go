package search

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// Limits of shrinking one failure.
const (
	reseeds    = 6         // seeds per simplification, which changes a seed's schedule
	otherSeeds = 40        // seeds tried in place of a PCT schedule
	maxChoices = 2000      // scheduling decisions of a test that are worth dropping one by one
	maxSteps   = 3_000_000 // scheduler steps, if there is no budget
)

// Verdict is what the shrinker needs to know about a run.
type Verdict struct {
	Fails  bool        // the run fails in the same way as the original
	Steps  int         // scheduler steps
	Listed faults.Plan // repeats a failing run without a random schedule
	// Adopt, if set, is called when a failing run becomes the smallest so far.
	Adopt func()
}

// Rules restrict shrinking. The zero value accepts any run that violates the same invariant, which
// suits the engine: its invariants are narrow, and a smaller workload needs other plans.
type Rules struct {
	// Budget bounds the real time, if it is positive.
	Budget time.Duration
	// IsStopped, if set, ends the shrinking once it holds.
	IsStopped func() bool
	// KeepsBug asks for the same finding, since a user's invariant may be broken by several bugs.
	// The seed and the injection points then stay too, and spans are shortened.
	KeepsBug bool
}

// Ruled is a subject with its own Rules.
type Ruled interface{ ShrinkRules() Rules }

// Shrinker minimizes a failing run. The last run that it adopts is the result.
type Shrinker[Subject any] struct {
	// Subject, Trial and Listed are the smallest failure so far.
	Subject Subject
	Trial   Trial
	Listed  faults.Plan
	Fired   []faults.Fault // in the first of them; without it, faults are dropped one at a time
	// Concurrent says that the failing run has goroutines, whose switches may matter.
	Concurrent bool

	// Run may be called concurrently.
	Run     func(Subject, Trial) Verdict
	Simpler func(Subject) iter.Seq[Subject]
	Rules   Rules

	passed map[string]bool // by trial; the passes propose many twice
	steps  int
	began  time.Time
	hold   *Verdict // if set, gets the smallest failure in place of Verdict.Adopt
}

// Shrink first simplifies the subject and drops faults, under the original kind of schedule. Then
// it makes the scheduling decisions explicit, and drops the unneeded ones.
func (s *Shrinker[Subject]) Shrink() {
	s.began, s.passed = time.Now(), map[string]bool{}
	s.reduce()
	s.reduceSwitches()
	for s.simplifySubject() || s.dropFault() || s.simplifySchedule() || s.simplifyWorkload() {
	}
	allowed := passes
	if s.conservative() {
		allowed = conservativePasses
	}
	fails := func(plan faults.Plan) bool { return s.try(s.Subject, plan, s.Trial.Seed) }
	switch listed := s.Listed; {
	case s.conservative() && len(listed.Choices) > maxChoices: // the seed says the same in one line
		shorterSpans(simplerKinds(oneLongerFault(s.Trial.Plan, fails), fails), fails)
	case fails(listed): // true unless the subject is nondeterministic
		applyPasses(allowed, listed, fails)
	}
	if s.Trial.Plan.Goroutines == nil && s.Concurrent {
		s.nameSwitches()
	} else if plan := s.Trial.Plan.Goroutines; plan != nil && plan.Variant != 0 && len(s.switches()) <= FewSwitches {
		s.began = time.Now() // the budget is spent, but listing takes only one run
		fails(s.Listed)
	}
}

func (s *Shrinker[Subject]) conservative() bool { return s.Rules.KeepsBug }

func (s *Shrinker[Subject]) spent() bool {
	if s.Rules.IsStopped != nil && s.Rules.IsStopped() {
		return true
	}
	if s.Rules.Budget > 0 {
		return time.Since(s.began) > s.Rules.Budget
	}
	return s.steps > maxSteps
}

func (s *Shrinker[Subject]) try(subject Subject, plan faults.Plan, seed uint64) bool {
	trial := Trial{plan, seed}
	return !s.spent() && !s.passed[trial.key()] && s.adopt(subject, trial, s.Run(subject, trial))
}

func (t Trial) key() string { return fmt.Sprint(t.Seed, " ", t.Plan) }

func (s *Shrinker[Subject]) adopt(subject Subject, trial Trial, verdict Verdict) bool {
	if s.conservative() && !verdict.Fails { // otherwise the subject changes too
		s.passed[trial.key()] = true
	}
	if s.steps += verdict.Steps; verdict.Fails {
		if s.Subject, s.Trial, s.Listed = subject, trial, verdict.Listed; s.hold != nil {
			*s.hold = verdict
		} else if verdict.Adopt != nil {
			verdict.Adopt()
		}
	}
	return verdict.Fails
}

func random(plan faults.Plan) bool { return plan.Schedule != "" && plan.Schedule != faults.Listed }

func (s *Shrinker[Subject]) trySeeds(subject Subject, plan faults.Plan, first, count uint64) bool {
	if !random(plan) || s.conservative() {
		count = 1
	}
	for i := range count {
		if s.try(subject, plan, first+i) {
			return true
		}
	}
	return false
}

func (s *Shrinker[Subject]) simplifySubject() bool {
	for simpler := range s.Simpler(s.Subject) {
		if s.trySeeds(simpler, s.Trial.Plan, s.Trial.Seed, reseeds) {
			return true
		}
	}
	return false
}

func (s *Shrinker[Subject]) dropFault() bool {
	for i := range s.Trial.Plan.Faults {
		fewer := s.Trial.Plan
		fewer.Faults = slices.Delete(slices.Clone(fewer.Faults), i, i+1)
		if s.trySeeds(s.Subject, fewer, s.Trial.Seed, reseeds) {
			return true
		}
	}
	return false
}

// simplifySchedule tries the default order. For PCT it then tries seeded orders: priorities decide
// almost every step, so none of their decisions can be dropped alone.
func (s *Shrinker[Subject]) simplifySchedule() bool {
	plan, pct := s.Trial.Plan, s.Trial.Plan.Schedule == faults.Priorities
	if !random(plan) {
		return false
	}
	plan.Schedule, plan.Depth, plan.Steps = faults.Listed, 0, 0
	if s.try(s.Subject, plan, s.Trial.Seed) {
		return true
	}
	plan.Schedule = faults.Seeded
	return pct && !s.conservative() && s.trySeeds(s.Subject, plan, 1, otherSeeds) // to users, seed 0 means the default
}
