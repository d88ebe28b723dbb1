package stress

// The search goes in rounds. Each runs one schedule, and then repeats it with switches, pauses and
// errors at points that this run has passed.

import (
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

const (
	// roundsPerLine ends the search of a test that has stopped reaching new pairs of lines, which
	// leaves its time to the others.
	roundsPerLine = 40
	// attempts is how many schedules must fail for a test to fail always.
	attempts = 30
	// alwaysJudged is how often one symptom is shrunk to tell a bug from timing. After that, only
	// each doubling of its count is.
	alwaysJudged = 4
)

// Search is that of one test.
type Search struct {
	Request
	Subject finding.Subject
	// Accepts reports whether a failure is a known finding.
	Accepts func(finding.Failure) bool

	mutex                        sync.Mutex
	runs                         int
	lines                        int             // the most that a run has passed
	pairs                        map[[2]line]int // the round that first reached each
	paused, switched, overlapped map[line]int    // how often each line has been tried
	held, passedBy               map[line]int    // how often each branch has been tried, and by how many rounds it was passed
	lastPair                     int
	alone                        bool // the test has one goroutine and no timer
	concurrent                   bool
	passed                       bool
	cutOff                       string // why a run was abandoned
	judged                       map[[2]string]int
	bug                          *finding.Failure
	shrunk                       bool
	timing                       *finding.Failure // with the shortest pause
}

// Verdict is the end of a search. Failure is nil if the test passes.
type Verdict struct {
	Class   Class
	Failure *finding.Failure
	Margin  time.Duration
	Extent
	// Obsolete has the indexes of the given runs that passed without reaching their whole plan.
	Obsolete []int
}

// Trial is a run.
type Trial = search.Trial

// Run tries the given runs, and unless it is a replay, searches until the budget is spent or the
// test fails. An error says that a run could not be simulated.
func (s *Search) Run(first []Trial) (v Verdict, err error) {
	s.pairs, s.judged = map[[2]line]int{}, map[[2]string]int{}
	s.held, s.passedBy = map[line]int{}, map[line]int{}
	s.paused, s.switched, s.overlapped = map[line]int{}, map[line]int{}, map[line]int{}
	defer func() {
		if v.Runs = s.runs; err != nil {
			v.Class = NotSimulated
		}
	}()
	for i, trial := range first {
		outcome, err := s.try(trial.Plan, trial.Seed, world.Hooks{}, true)
		if err != nil || s.bug != nil {
			return Verdict{Class: Fails, Failure: s.bug}, err
		}
		if outcome != nil && len(outcome.Unstruck)+outcome.Journal.Goroutines.Missed > 0 {
			v.Obsolete = append(v.Obsolete, i)
		}
	}
	if !s.Replay {
		if v.Extent, err = s.rounds(); err != nil {
			return v, err
		}
	}
	switch {
	case s.bug == nil && !s.passed && s.cutOff != "":
		err = errors.New(s.cutOff)
	case s.bug == nil && s.timing == nil:
		v.Class = Passes
	case s.bug == nil:
		v.Class, v.Failure, v.Margin = Timing, s.timing, longestPause(s.timing.Outcome.Plan)
	case s.bug.Violation.Property != NoRace && !s.canPass():
		v.Class, v.Failure = AlwaysFails, s.bug
	case s.shrunk:
		v.Class, v.Failure = Fails, s.bug
	default:
		v.Class, v.Failure = Fails, s.bug.Shrink()
	}
	plain := func(s faults.Switch) bool { return s.Span > 0 && !s.UntilTimer }
	if v.Class == Fails && slices.ContainsFunc(switchesOf(v.Failure.Outcome.Plan), plain) {
		v.Failure = shortestPause(v.Failure)
	}
	return v, err
}

func (s *Search) rounds() (e Extent, err error) {
	deadline, width, done := time.Now().Add(s.Budget), runtime.GOMAXPROCS(0), 0
	for err == nil && s.bug == nil && !e.Complete && (done == 0 || time.Now().Before(deadline)) {
		count := min(width, 1+done) // the first round may show that one is enough
		err = search.Each(count, func(i int) error { return s.round(s.FirstRound+done+i, deadline) })
		done += count
		e.Complete = s.alone || done >= max(roundsPerLine*s.lines, attempts/3, 2*(s.lastPair-s.FirstRound))
	}
	e.Rounds, e.Concurrent = done, s.concurrent
	for _, round := range s.pairs {
		if round-s.FirstRound >= done/2 {
			e.NewPairs++
		}
	}
	return e, err
}

const variants = 4

// schedule has random switches in three rounds of four. The first has none, as in most real runs.
func schedule(round int) faults.Plan {
	return faults.Plan{Goroutines: &faults.Interleaving{Variant: round % variants}}
}

func with(plan faults.Plan, more ...faults.Fault) faults.Plan {
	plan.Faults = slices.Concat(plan.Faults, more)
	return plan
}

func (s *Search) round(number int, deadline time.Time) error {
	seed, base := s.Seed+uint64(number), schedule(number)
	random := rand.New(rand.NewPCG(seed, 0))
	seen := newSurvey(random)
	outcome, err := s.try(base, seed, world.Hooks{Visiting: seen.visiting}, false)
	if outcome == nil {
		return err
	}
	s.locked(func() {
		s.lines = max(s.lines, len(seen.samples))
		s.concurrent = s.concurrent || outcome.Journal.Goroutines.Spawned > 1
		s.alone = number == 0 && outcome.Journal.Goroutines.Spawned <= 1 && !seen.timers && !s.Faults
		for pair := range seen.pairs {
			if _, known := s.pairs[pair]; !known {
				s.pairs[pair], s.lastPair = number, max(s.lastPair, number)
			}
		}
	})
	var plans []faults.Plan
	if seen.visited > 0 && (outcome.Journal.Goroutines.Spawned > 1 || seen.timers) {
		s.locked(func() { plans = s.switchPlans(base, seen, number) })
	}
	if s.Faults {
		failing, err := s.errorPlans(base, seed, random)
		if err != nil {
			return err
		}
		plans = append(plans, failing...)
	}
	for _, plan := range plans {
		if s.foundBug() || number > s.FirstRound && time.Now().After(deadline) {
			break
		}
		if _, err := s.try(plan, seed, world.Hooks{}, false); err != nil {
			return err
		}
	}
	return nil
}

// switchPlans returns the other plans of a round: two with other switches, and those with a pause.
// A bug that needs two switches rarely gets both by chance. So one plan keeps the round's random
// switches, and adds some at the rare branches to which they have led.
func (s *Search) switchPlans(base faults.Plan, seen *survey, round int) (plans []faults.Plan) {
	add := func(switches ...faults.Switch) {
		plans = append(plans, faults.Plan{Goroutines: &faults.Interleaving{Variant: base.Goroutines.Variant, Switches: switches}})
	}
	pause := func(span time.Duration, untilTimer bool) faults.Switch {
		at := seen.pick()
		if span == injection.MaxPause && !untilTimer {
			at = seen.leastTried(s.paused)
		}
		at.After, at.Span, at.UntilTimer = false, span, untilTimer
		return at
	}
	variant := base.Goroutines.Variant
	if variant == 0 {
		add(seen.leastTried(s.switched))
		add([]faults.Switch{seen.pick(), seen.pick(), seen.pick()}[:2+round/variants%2]...)
	} else {
		add(seen.branches.rarest(s.held, s.passedBy)...)
		plans = append(plans, faults.Plan{Goroutines: &faults.Interleaving{Variant: variant + variants}})
	}
	if seen.overlaps.visited > 0 && variant%2 == 0 {
		// One goroutine waits until the timer fires, and goes on in the middle of the timer's work.
		both := seen.overlaps.leastTried(s.overlapped)
		both[0].Span, both[0].UntilTimer = injection.MaxPause, true
		add(both[:]...)
	}
	switch add(pause(injection.MaxPause, false)); {
	case seen.timers && variant%2 == 1: // with random switches, since the timer's goroutine needs one
		add(pause(injection.MaxPause, true))
	case variant == 0:
		add(pause(randomSpan(seen.random), false))
	}
	return plans
}

// randomSpan is as likely to be near 1 ms as near 1 s.
func randomSpan(random *rand.Rand) time.Duration {
	const shortest = 100 * time.Microsecond
	return rounded(float64(shortest) * math.Pow(float64(injection.MaxPause/shortest), random.Float64()))
}

// errorPlans surveys the calls of a run, and returns plans that fail one each.
func (s *Search) errorPlans(base faults.Plan, seed uint64, random *rand.Rand) (plans []faults.Plan, err error) {
	files, sockets := newErrorPoints(random), newErrorPoints(random)
	outcome, err := s.try(base, seed, world.Hooks{Accessing: files.accessing}, false)
	if outcome == nil {
		return nil, err
	}
	files.addCalls(outcome, faultspec.Files, faults.IOError)
	// A fault that never fires makes the connections injection points, as they are in the plans.
	if outcome, err = s.try(with(base, faultAt(faults.LoseCall, "net.send."+Process, math.MaxInt32)), seed, world.Hooks{}, false); outcome != nil {
		sockets.addCalls(outcome, faultspec.Network, faults.LoseCall)
	}
	s.locked(func() { s.lines = max(s.lines, len(files.samples)+len(sockets.samples)) })
	for _, points := range []errorPoints{files, files, sockets, sockets} {
		if points.visited > 0 {
			plans = append(plans, with(base, points.pick()))
		}
	}
	return plans, err
}

func (s *Search) locked(change func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	change()
}

func (s *Search) foundBug() (found bool) {
	s.locked(func() { found = s.bug != nil })
	return found
}

// try runs a plan, and records what it shows. It returns no outcome if the run fails or is
// abandoned. A given plan is judged as it is.
func (s *Search) try(plan faults.Plan, seed uint64, hooks world.Hooks, given bool) (*finding.Outcome, error) {
	outcome, err := s.Subject.Run(plan, seed, hooks)
	s.locked(func() { s.runs++ })
	if err != nil {
		return nil, err
	}
	if outcome.Abandoned != "" {
		s.locked(func() { s.cutOff = outcome.Abandoned })
		return nil, nil
	}
	if len(outcome.Violations) == 0 && !InjectsErrors(plan) {
		s.locked(func() { s.passed = true })
	}
	failed := false
	for _, v := range outcome.Violations {
		f := &finding.Failure{Name: Process, Subject: s.Subject, Outcome: outcome, Violation: v}
		if classOfFailure(f) == Passes || s.Accepts(*f) {
			continue
		}
		if failed = true; given {
			s.keep(f, judge(f), true)
		} else {
			s.record(f)
		}
	}
	if failed {
		return nil, nil
	}
	return outcome, nil
}

// record judges a failure with as few runs as it can, since most are of timing.
func (s *Search) record(f *finding.Failure) {
	class := classOfFailure(f)
	if class == undecided && f.Violation.Property != NoDeadlock {
		pauses := slices.DeleteFunc(slices.Clone(switchesOf(f.Outcome.Plan)), func(s faults.Switch) bool { return s.Span == 0 })
		if slow := again(f, only(f, pauses...), world.Hooks{}); slow != nil {
			f, class = slow, Timing
		}
	}
	if class == undecided {
		symptom, judged := [2]string{f.Violation.Property, f.Violation.Site}, 0
		if s.locked(func() { s.judged[symptom]++; judged = s.judged[symptom] }); judged > alwaysJudged && judged&(judged-1) != 0 {
			return
		}
		f = f.Shrink()
		if class = judge(f); class == Fails {
			s.keep(f, class, true)
			return
		}
	}
	if class == Timing {
		var margin time.Duration
		s.locked(func() {
			if s.timing != nil {
				margin = longestPause(s.timing.Outcome.Plan)
			}
		})
		// One run tells whether this point beats the margin.
		if margin > 0 && margin <= longestPause(f.Outcome.Plan) {
			if f = withSpan(f, margin*4/5); f == nil {
				return
			}
		}
		if f = shortestPause(f); longestPause(f.Outcome.Plan) == 0 {
			class = Fails
		}
	}
	s.keep(f, class, false)
}

func (s *Search) keep(f *finding.Failure, class Class, shrunk bool) {
	s.locked(func() {
		switch {
		case class == Fails && s.bug == nil:
			s.bug, s.shrunk = f, shrunk
		case class == Timing && (s.timing == nil || longestPause(f.Outcome.Plan) < longestPause(s.timing.Outcome.Plan)):
			s.timing = f
		}
	})
}

// canPass looks for a schedule under which the test passes.
func (s *Search) canPass() bool {
	deadline := time.Now().Add(ShrinkBudget(s.Budget))
	for i := 0; i < attempts && !s.passed && s.FirstRound == 0 && (i < 3 || time.Now().Before(deadline)); i++ {
		outcome, err := s.Subject.Run(schedule(i+1), s.Seed+attempts+uint64(i), world.Hooks{})
		s.runs++
		s.passed = err == nil && outcome.Abandoned == "" && len(outcome.Violations) == 0
	}
	return s.passed || s.FirstRound > 0
}

// ShrinkBudget is the time for shrinking a failure of a test that has the given share.
func ShrinkBudget(share time.Duration) time.Duration {
	return min(max(share/2, 5*time.Second), 20*time.Second)
}
