package stress

// The search goes in rounds. Each runs one schedule, and then repeats it with pauses and errors at
// points that this run has passed.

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
	// roundsPerPoint ends the search of a small test early, which leaves its time to the others.
	roundsPerPoint = 40
	// attempts is how many schedules must fail for a test to fail always.
	attempts = 30
)

// Search is that of one test.
type Search struct {
	Request
	Subject finding.Subject
	// Accepts reports whether a violation is a known finding.
	Accepts func(finding.Violation) bool

	mutex  sync.Mutex
	runs   int
	points int // the most that a run has passed
	passed bool
	cutOff string // why a run was abandoned
	bug    *finding.Failure
	timing *finding.Failure // with the shortest pause
}

// Verdict is the end of a search. Failure is nil if the test passes.
type Verdict struct {
	Class   Class
	Failure *finding.Failure
	Margin  time.Duration
	Runs    int
}

// Trial is a run.
type Trial = search.Trial

// Run tries the given runs, and unless it is a replay, searches until the budget is spent or the
// test fails. An error says that a run could not be simulated.
func (s *Search) Run(first []Trial) (Verdict, error) {
	for _, trial := range first {
		if _, err := s.try(trial.Plan, trial.Seed, world.Hooks{}); err != nil {
			return Verdict{Class: NotSimulated, Runs: s.runs}, err
		}
		if s.bug != nil {
			return Verdict{Class: Fails, Failure: s.bug, Runs: s.runs}, nil
		}
	}
	deadline, width := time.Now().Add(s.Budget), runtime.GOMAXPROCS(0)
	more := func(done int) bool {
		return done == 0 || done < roundsPerPoint*(1+s.points) && time.Now().Before(deadline)
	}
	for done := 0; !s.Replay && s.bug == nil && more(done); done += width {
		if err := search.Each(width, func(i int) error { return s.round(uint64(done+i), deadline) }); err != nil {
			return Verdict{Class: NotSimulated, Runs: s.runs}, err
		}
	}
	switch {
	case s.bug == nil && !s.passed && s.cutOff != "":
		return Verdict{Class: NotSimulated, Runs: s.runs}, errors.New(s.cutOff)
	case s.bug == nil && s.timing == nil:
		return Verdict{Class: Passes, Runs: s.runs}, nil
	case s.bug == nil:
		return Verdict{Timing, s.timing, longestPause(s.timing.Outcome.Plan), s.runs}, nil
	case s.bug.Violation.Property != NoRace && !s.canPass():
		return Verdict{Class: AlwaysFails, Failure: s.bug, Runs: s.runs}, nil
	}
	return Verdict{Class: Fails, Runs: s.runs, Failure: s.shrink(s.bug)}, nil
}

// schedule takes turns among random switches, priorities, and no switch but those of the plan.
func schedule(round uint64) faults.Plan {
	start := func(kind faults.Kind, count int) faults.Fault {
		f := faultAt(kind, faultspec.ProcessStart, 1)
		f.Count = count
		return f
	}
	switch round % 3 {
	case 0:
		return faults.Plan{Faults: []faults.Fault{start(faults.PreemptAtomics, 0)}}
	case 1:
		return faults.Plan{}
	}
	return faults.Plan{Faults: []faults.Fault{start(faults.PreemptAtomics, 0), start(faults.Prioritize, int(round/3%3))}}
}

func faultAt(kind faults.Kind, point string, occurrence int) faults.Fault {
	return faults.Fault{Kind: kind, Process: Process, Point: point, Occurrence: occurrence, Position: faults.Before}
}

func with(plan faults.Plan, more ...faults.Fault) faults.Plan {
	plan.Faults = slices.Concat(plan.Faults, more)
	return plan
}

func (s *Search) round(number uint64, deadline time.Time) error {
	seed, base := s.Seed+number, schedule(number)
	random := rand.New(rand.NewPCG(seed, 0))
	points := newPoints(random)
	if failed, err := s.try(base, seed, world.Hooks{Synchronizing: points.synchronizing}); err != nil || failed {
		return err
	}
	s.locked(func() { s.points = max(s.points, points.visited) })
	var plans []faults.Plan
	if points.visited > 0 {
		plans = append(plans, with(base, points.pauses(1+random.IntN(3), Switch)...),
			with(base, points.pauses(1, randomSpan(random))...), with(base, points.pauses(1, injection.MaxPause)...))
	}
	if s.Faults {
		failing, err := s.errorPlans(base, seed, random)
		if err != nil {
			return err
		}
		plans = append(plans, failing...)
	}
	for _, plan := range plans {
		if s.foundBug() || number > 0 && time.Now().After(deadline) {
			break
		}
		if _, err := s.try(plan, seed, world.Hooks{}); err != nil {
			return err
		}
	}
	return nil
}

// randomSpan is as likely to be near 1 ms as near 1 s.
func randomSpan(random *rand.Rand) time.Duration {
	const shortest = 100 * time.Microsecond
	return rounded(float64(shortest) * math.Pow(float64(injection.MaxPause/shortest), random.Float64()))
}

// errorPlans surveys the calls of a run, and returns plans that fail one each.
func (s *Search) errorPlans(base faults.Plan, seed uint64, random *rand.Rand) ([]faults.Plan, error) {
	// A fault that never fires makes the connections injection points, as they are in the plans.
	surveyed := with(base, faultAt(faults.LoseCall, "net.send."+Process, math.MaxInt32))
	files, sockets := newPoints(random), newPoints(random)
	if _, err := s.try(base, seed, world.Hooks{Accessing: files.accessing}, files.calls(faultspec.Files, faults.IOError)); err != nil {
		return nil, err
	}
	_, err := s.try(surveyed, seed, world.Hooks{}, sockets.calls(faultspec.Network, faults.LoseCall))
	s.locked(func() { s.points = max(s.points, files.visited+sockets.visited) })
	var plans []faults.Plan
	for _, points := range []*points{files, files, sockets, sockets} {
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

// try runs a plan, and records what it shows. An abandoned run counts as failed, but is no bug.
func (s *Search) try(plan faults.Plan, seed uint64, hooks world.Hooks, observers ...func(*finding.Outcome)) (failed bool, err error) {
	outcome, err := s.Subject.Run(plan, seed, hooks)
	s.locked(func() { s.runs++ })
	if err != nil {
		return false, err
	}
	if outcome.Abandoned != "" {
		s.locked(func() { s.cutOff = outcome.Abandoned })
		return true, nil
	}
	for _, observe := range observers {
		observe(outcome)
	}
	violations := slices.DeleteFunc(slices.Clone(outcome.Violations), s.Accepts)
	for _, v := range violations {
		s.record(&finding.Failure{Name: Process, Subject: s.Subject, Outcome: outcome, Violation: v})
	}
	if len(outcome.Violations) == 0 && !InjectsErrors(plan) {
		s.locked(func() { s.passed = true })
	}
	return len(violations) > 0, nil
}

func (s *Search) record(f *finding.Failure) {
	shorter := func() bool {
		return s.timing == nil || longestPause(f.Outcome.Plan) < longestPause(s.timing.Outcome.Plan)
	}
	if Judge(f.Outcome.Plan, f.Violation) == Timing && !s.Replay {
		var margin time.Duration
		s.locked(func() {
			if s.timing != nil {
				margin = longestPause(s.timing.Outcome.Plan)
			}
		})
		// One run tells whether this point beats the margin.
		if margin > 0 && margin <= longestPause(f.Outcome.Plan) {
			if f = s.again(f, withSpans(f.Outcome.Plan, margin*4/5), f.Outcome.Seed); f == nil {
				return
			}
		}
		f = s.shortestPause(f)
	}
	s.locked(func() {
		switch class := Judge(f.Outcome.Plan, f.Violation); {
		case class == Fails && s.bug == nil:
			s.bug = f
		case class == Timing && shorter():
			s.timing = f
		}
	})
}

// canPass looks for a schedule under which the test passes.
func (s *Search) canPass() bool {
	deadline := time.Now().Add(s.shrinkBudget())
	for i := uint64(0); i < attempts && !s.passed && (i < 3 || time.Now().Before(deadline)); i++ {
		_, _ = s.try(schedule(i+1), s.Seed+attempts+i, world.Hooks{}) // an error is no pass
	}
	return s.passed
}
