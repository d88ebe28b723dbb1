package stress

// One slice of the search of one test. strategies.go says what a round does.

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const (
	// roundsPerLine ends the search of a test that has stopped reaching new pairs of lines, which
	// leaves its time to the others.
	roundsPerLine = 40
	// leastRounds is the length of the shortest search of a test whose schedule can vary.
	leastRounds = 10
	// seedsTried is the least number of rounds if the seed affects the run, as through a map's
	// order.
	seedsTried = 200
	// infrastructureWeight is how many lines of net/http and its like count as one of the user's.
	infrastructureWeight = 4
	// ordersTried is the length of the search of tests in random order.
	ordersTried = 200
	// runsAfterMatch is the least number of runs that look for a better plan than the first that
	// has matched a target.
	runsAfterMatch = 300
	// maxCostFactor bounds what one strategy may cost, as a multiple of the surveyed runs. A long
	// pause beside a ticker can cost a hundred times as much as another run.
	maxCostFactor = 3
)

// surveying is the name under which the surveyed runs are counted among the strategies.
const surveying = "survey"

// ErrUnfinished matches the error of a search whose runs were all abandoned.
var ErrUnfinished = errors.New("no run has finished")

// unfinishedError says why the last run was abandoned.
type unfinishedError string

func (e unfinishedError) Error() string        { return string(e) }
func (e unfinishedError) Is(target error) bool { return target == ErrUnfinished }

// Trial is a run.
type Trial = search.Trial

// Search is one slice of the search of a test. It implements runner.Search.
type Search struct {
	Request
	Subject finding.Subject
	// Found, if set, is called with each failure of the class Fails, before that is shrunk.
	Found func(*finding.Failure)
	// Fatal, if set, is the failure with which this slice has ended an earlier process.
	Fatal *finding.Failure
	// Unreached is a line of Options.Plan that its run has not reached.
	Unreached string
	// FirstRun is the real time that the test's very first run has taken, if it was in this slice.
	FirstRun time.Duration

	// deadline is the end of the slice's budget.
	deadline time.Time

	// mutex guards Request.State and the fields below, since rounds are concurrent.
	mutex sync.Mutex
	// found has the best failure of each line that has got a new class or margin in this slice.
	found []*finding.Failure
	// hasNews says that one of those failures should be reported at once.
	hasNews bool
	// isMisled says that a failure may have been due to leftovers, which ends the search.
	isMisled bool
	// abandoned says why a run was cut off.
	abandoned string
	// shrinking is the time that this slice has spent on shrinking.
	shrinking time.Duration
}

// derivedPlan is a plan, with the name of the strategy that has made it.
type derivedPlan struct {
	strategy string
	plan     faults.Plan
}

// Try implements runner.Search. It judges the plan as it is.
func (s *Search) Try(trial Trial) (runner.Attempt, error) {
	return s.attempt(trial, func(f *finding.Failure) Class { return s.withDoubt(f, judge(f), s.doubts) })
}

func (s *Search) attempt(trial Trial, classify func(*finding.Failure) Class) (runner.Attempt, error) {
	s.State.prepare()
	outcome, err := s.run(surveying, trial, world.Hooks{})
	if outcome == nil {
		return runner.Attempt{}, err
	}
	attempt := runner.AttemptOf(outcome)
	for _, f := range s.wanted(outcome) {
		if classOf(f.Outcome.Plan, f.Violation) == Passes {
			continue
		}
		if s.improve(f, classify(f)) {
			attempt.Failures = append(attempt.Failures, *f)
		}
	}
	s.noteVariants(outcome)
	return attempt, nil
}

// Find implements runner.Search. It ends when the budget is spent, the search is complete or a new
// line fails. An error says that a run could not be simulated.
func (s *Search) Find() ([]finding.Failure, error) {
	s.State.prepare()
	s.deadline = time.Now().Add(s.Budget)
	switch {
	case s.Fatal != nil && s.Target.Match(s.Fatal.Violation) == finding.NoMatch:
		return nil, errors.New("another failure ends its process: " + s.Fatal.Violation.Headline())
	case s.Fatal != nil:
		s.State.Runs++
		s.State.Complete = !s.goesOnAfterFatal()
		s.State.ReadingIsFatal = !s.State.Complete
		s.improve(s.Fatal, s.withDoubt(s.Fatal, Fails, isDoubtful))
		return []finding.Failure{*s.Fatal}, nil
	case s.Replay:
		return s.replay()
	}
	err := s.tryHints()
	if err == nil {
		err = s.rounds()
	}
	if err == nil && !s.State.Finished {
		err = unfinishedError(s.abandoned)
	}
	var failures []finding.Failure
	for _, f := range s.found {
		failures = append(failures, *f)
	}
	if len(failures) > 0 && err != nil {
		return failures, nil // the next slice meets the error again
	}
	return failures, err
}

// replay runs only the plan of the options.
func (s *Search) replay() ([]finding.Failure, error) {
	plan, err := faults.Parse(s.Plan)
	if err != nil {
		return nil, err
	}
	attempt, err := s.Try(Trial{Plan: plan, Seed: s.Seed})
	if err == nil && !s.State.Finished {
		err = unfinishedError(s.abandoned)
	}
	s.Unreached = attempt.Unreached
	s.State.Complete = true
	return attempt.Failures, err
}

// tryHints runs each hint as it is, and then with longer and longer pauses, since the test may
// have been given a longer sleep.
func (s *Search) tryHints() error {
	const growth = 8
	if s.State.Rounds > 0 {
		return nil
	}
	for _, hint := range s.Hints {
		plan, err := faults.Parse(hint.Plan)
		if err != nil {
			return err
		}
		if plan.String() == PlainPlan { // the line may fail in every run, which record has to check
			outcome, err := s.run(surveying, Trial{Plan: plan, Seed: hint.Seed}, world.Hooks{})
			if err != nil {
				return err
			}
			if outcome != nil {
				s.record(outcome, true)
			}
			continue
		}
		for span := longestPause(plan); s.State.bestMatch() == nil; {
			if _, err := s.try(surveying, Trial{Plan: plan, Seed: hint.Seed}, world.Hooks{}); err != nil {
				return err
			}
			if span == 0 || span >= s.LongestPause {
				break
			}
			span = min(growth*span, s.LongestPause)
			plan = withPauses(plan, span)
		}
	}
	return nil
}

func (s *Search) rounds() error {
	for {
		first := s.State.Rounds
		count := min(runtime.GOMAXPROCS(0), 1+first) // the first round may show that one is enough
		meetsReading, err := s.untilReading(func() error {
			return search.Each(count, func(i int) error { return s.round(first + i) })
		})
		if s.isMisled {
			return errLeftover
		}
		if meetsReading && s.hasNews {
			return nil
		}
		if meetsReading {
			continue // the same rounds again, and whole
		}
		s.State.Rounds += count
		s.State.Complete = s.isComplete()
		isOverdue := time.Now().After(s.deadline) && s.State.Rounds >= s.LeastRounds
		if err != nil || s.hasNews || s.State.Complete || isOverdue {
			return err
		}
	}
}

// isComplete reports whether more rounds promise little.
func (s *Search) isComplete() bool {
	state := &s.State
	switch {
	case state.Rounds < s.LeastRounds:
		return false // an abandoned run has not shown what varies
	case s.hasOneRun(), s.Once:
		return true
	case s.Target != nil:
		return s.hasAnswer()
	case s.Shuffle != 0:
		return s.Shuffle != AnyOrder || state.Rounds >= ordersTried
	}
	needed := state.Starts * state.roundsPerStart()
	if state.Chooses {
		needed = max(needed, seedsTried)
	}
	if state.Concurrent || state.Timed || s.Faults {
		needed = max(needed, roundsPerLine*state.Lines, leastRounds, 2*state.lastNewPair())
	}
	return state.Rounds >= needed
}

// hasOneRun reports whether no other plan or seed can change the test's run.
func (s *Search) hasOneRun() bool {
	state := &s.State
	varies := state.Concurrent || state.Timed || state.Chooses || state.StartsTried < state.Starts
	return state.Finished && !varies && !s.Faults && s.Shuffle == 0
}

// hasAnswer reports whether an aimed search has the smallest plan that it is likely to find.
func (s *Search) hasAnswer() bool {
	best := s.State.bestMatch()
	switch {
	case best == nil, best.IsReworded():
		return false
	case best.Exact && best.Class != Timing:
		return true
	}
	return s.State.Runs >= 2*best.FirstRun+runsAfterMatch
}

func (s *Search) round(number int) error {
	kind := cycle[number%len(cycle)]
	if s.Shuffle != 0 || s.Once {
		kind = roundKind{} // each test has had its own search, so only the order varies
	}
	base := Trial{Plan: planOf(&faults.Interleaving{Variant: kind.variant}), Seed: s.Seed + uint64(number)}
	random := rand.New(rand.NewPCG(base.Seed, 0))
	seen := newSurvey(random, s.Changed)
	began := time.Now()
	outcome, err := s.run(surveying, base, world.Hooks{Visiting: seen.visiting})
	if number == 0 {
		s.FirstRun = time.Since(began)
	}
	if outcome == nil {
		return err
	}
	seen.finish(outcome.Journal.Goroutines)
	s.record(outcome, number == 0)
	var plans []derivedPlan
	s.locked(func() {
		s.learn(number, seen, outcome)
		plans = s.derivePlans(kind, seen)
		if s.Once || number%s.State.roundsPerStart() != 0 {
			return
		}
		if plan, ok := s.State.nextStart(kind.variant, outcome.Journal.Goroutines.ClockReadings); ok {
			plans = slices.Insert(plans, 0, derivedPlan{turnOfCalendar, plan})
		}
	})
	if s.Faults && !s.Once {
		failing, err := s.errorPlans(base, random)
		if err != nil {
			return err
		}
		plans = append(plans, failing...)
	}
	for _, derived := range plans {
		if s.shouldStop() {
			return nil
		}
		if _, err := s.try(derived.strategy, Trial{Plan: derived.plan, Seed: base.Seed}, world.Hooks{}); err != nil {
			return err
		}
	}
	return nil
}

// learn adds the surveyed run of a round to the state.
func (s *Search) learn(round int, seen *survey, outcome *finding.Outcome) {
	state := &s.State
	state.FirstRunPassed = state.FirstRunPassed || (round == 0 && len(outcome.Violations) == 0)
	state.Lines = max(state.Lines, len(seen.samples)+len(seen.infrastructure.samples)/infrastructureWeight)
	run := outcome.Journal.Goroutines
	state.Concurrent = state.Concurrent || run.Concurrent
	state.Timed = state.Timed || seen.timers
	state.Chooses = state.Chooses || run.Chose
	state.Starts = max(state.Starts, startsFor(run.ClockReadings))
	for pair := range seen.pairs {
		if _, ok := state.Pairs[pair]; !ok {
			state.Pairs[pair] = round
		}
	}
}

func (s *Search) derivePlans(kind roundKind, seen *survey) []derivedPlan {
	state := &s.State
	if seen.visited+seen.infrastructure.visited == 0 || (!state.Concurrent && !seen.timers) {
		return nil
	}
	r := &round{roundKind: kind, seen: seen, passedBy: state.PassedBy}
	r.longestPause = injection.MaxPause
	// A pause of minutes mostly ends in a watchdog, which hides what a shorter one would show.
	if s.LongestPause > 0 && seen.random.IntN(2) == 0 {
		r.longestPause = s.LongestPause
	}
	var plans []derivedPlan
	for _, strategy := range kind.strategies {
		effort := state.effort(strategy.name)
		if effort.Visits > maxCostFactor*state.effort(surveying).Visits {
			continue
		}
		if goroutines := strategy.derive(r, effort.Tries); goroutines != nil {
			plans = append(plans, derivedPlan{strategy.name, r.plan(goroutines)})
		}
	}
	return plans
}

func (s *Search) locked(change func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	change()
}

func (s *Search) shouldStop() bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.hasNews || s.isMisled || time.Now().After(s.deadline)
}

// try runs a plan, and records its failures.
func (s *Search) try(strategy string, trial Trial, hooks world.Hooks) (*finding.Outcome, error) {
	outcome, err := s.run(strategy, trial, hooks)
	if outcome != nil {
		s.record(outcome, false)
	}
	return outcome, err
}

// run runs a plan, and counts it. It returns no outcome for a run that was abandoned.
func (s *Search) run(strategy string, trial Trial, hooks world.Hooks) (*finding.Outcome, error) {
	began := time.Now()
	outcome, err := s.Subject.Run(trial.Plan, trial.Seed, hooks)
	took := time.Since(began)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.noteCleanStart(wholeRun(outcome, err))
	if s.State.isKnownToMeasure() || !simos.EndedAtReading(err) { // or else it is repeated
		s.State.Runs++
	}
	if err != nil {
		return nil, err
	}
	s.State.effort(strategy).Visits += outcome.Journal.Goroutines.Visits
	s.State.noteInitCost(outcome.Journal.Goroutines, took)
	if outcome.Abandoned != "" && len(outcome.Violations) == 0 {
		s.abandoned = outcome.Abandoned
		return nil, nil
	}
	s.State.Finished = true
	if len(outcome.Violations) == 0 {
		s.State.Passed++
		s.State.PassesWithoutReading = s.State.PassesWithoutReading || !outcome.Measures
	}
	return outcome, nil
}
