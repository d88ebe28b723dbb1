package stress

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

func pauseOf(span time.Duration) faults.Plan {
	return planOf(&faults.Interleaving{Switches: []faults.Switch{{File: "a.go", Line: 1, Goroutine: 1, Occurrence: 1, Span: span}}})
}

func TestTheCodeIsBlamedOnlyForWhatNoDelayOrErrorExcuses(t *testing.T) {
	plans := []faults.Plan{
		{Faults: []faults.Fault{{Kind: faults.Pause, Span: time.Microsecond}}},
		{Faults: []faults.Fault{{Kind: faults.IOError}}},
		pauseOf(time.Second),
	}
	for _, c := range []struct {
		violation finding.Violation
		want      [3]Class // under each plan
	}{
		{finding.Violation{Property: "the assertion at a_test.go:1"}, [3]Class{Fails, Passes, undecided}},
		{finding.Violation{Property: NoPanic}, [3]Class{Fails, Passes, undecided}},
		{finding.Violation{Property: NoPanic, InCode: true}, [3]Class{Fails, Fails, Fails}},
		{finding.Violation{Property: NoPanic, InCode: true, Explicit: true}, [3]Class{Fails, Fails, undecided}},
		{finding.Violation{Property: NoDeadlock}, [3]Class{Fails, Fails, undecided}},
		{finding.Violation{Property: NoRace}, [3]Class{Fails, Fails, Fails}},
		{finding.Violation{Property: Ends}, [3]Class{Fails, Fails, undecided}},
	} {
		for i, plan := range plans {
			if got := classOf(plan, c.violation); got != c.want[i] {
				t.Errorf("%+v under plan %d: %q, want %q", c.violation, i, got, c.want[i])
			}
		}
	}
}

// fixedOutcome is a test that fails under every plan, or under none.
type fixedOutcome struct{ violations []finding.Violation }

func (s fixedOutcome) Run(plan faults.Plan, seed uint64, _ world.Hooks) (*finding.Outcome, error) {
	return &finding.Outcome{Plan: plan, Seed: seed, Journal: &journal.Journal{}, Violations: s.violations}, nil
}

func TestTheClassFollowsFromThePauseThatAFailureNeeds(t *testing.T) {
	line := simos.Source{Path: "a_test.go", Line: 3}
	during := simos.Timer{Source: line, OfTest: true, ForTest: true, InPause: true}
	afterwards := simos.Timer{Source: line, OfTest: true, ForTest: true}
	assertion := finding.Violation{Property: "the assertion at a_test.go:5"}
	watchdog := finding.Violation{Property: NoPanic, InCode: true, Explicit: true, ForTest: true}
	panics := finding.Violation{Property: NoPanic, InCode: true, Explicit: true}
	deadlock := finding.Violation{Property: NoDeadlock}
	deadlockInCode := finding.Violation{Property: NoDeadlock, InCode: true}
	blockedCall := finding.Violation{Property: NoDeadlock, BlocksCall: true}
	for name, c := range map[string]struct {
		violation finding.Violation
		pause     time.Duration
		expired   simos.Timer
		anyPause  bool // it also fails if the goroutine is paused elsewhere, or for longer
		want      Class
	}{
		"a tiny pause that outlasts nothing":      {assertion, time.Nanosecond, afterwards, true, Fails},
		"a tiny pause that outlasts a sleep":      {assertion, 150 * time.Microsecond, during, true, Timing},
		"a deadline that a pause uses up":         {assertion, time.Second, afterwards, true, Timing},
		"a comparison with the clock":             {assertion, time.Second, simos.Timer{}, true, Timing},
		"a window in a timer's work":              {assertion, time.Second, simos.Timer{Source: line}, false, Fails},
		"a watchdog":                              {watchdog, time.Second, during, true, Timing},
		"a watchdog that waits for one goroutine": {watchdog, time.Second, during, false, Timing},
		"a panic without a timer of the test":     {watchdog, time.Second, simos.Timer{Source: line}, true, Fails},
		"a deadlock after a missed deadline":      {deadlock, time.Second, during, true, Timing},
		"a deadlock in a window after a timer":    {deadlock, time.Second, during, false, Fails},
		"a deadlock after the code's own timer":   {deadlock, time.Second, simos.Timer{Source: line}, true, Fails},
		"a deadlock in the code after a deadline": {deadlockInCode, time.Second, during, true, Fails},
		"a blocked call after a deadline":         {blockedCall, time.Second, during, true, Fails},
		"a panic in the code after a deadline":    {panics, time.Second, during, true, Fails},
	} {
		v := c.violation
		v.Expired = c.expired
		subject := fixedOutcome{}
		if c.anyPause {
			subject.violations = []finding.Violation{v}
		}
		f := &finding.Failure{Subject: subject, Violation: v, Outcome: &finding.Outcome{Plan: pauseOf(c.pause)}}
		if got := judge(f); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

// byPause is a test whose failures depend only on the plan's pauses.
type byPause func(plan faults.Plan) []finding.Violation

func (fails byPause) Run(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	return fixedOutcome{fails(plan)}.Run(plan, seed, hooks)
}

func TestAWindowNeedsALongerPauseThatPasses(t *testing.T) {
	v := finding.Violation{Property: "the assertion at a_test.go:5"}
	v.Expired = simos.Timer{Source: simos.Source{Path: "conn.go", Line: 3}, InPause: true}
	watchdog := finding.Violation{Property: "the assertion at a_test.go:9"}
	const never = time.Hour
	for name, c := range map[string]struct {
		from, until, watchdog time.Duration // of the pauses that fail
		want                  Class
	}{
		"longer than the pauses of a search": {30 * time.Second, never, never, Timing},
		"hidden by a watchdog":               {10 * time.Millisecond, never, time.Second, Timing},
		"just below a watchdog":              {900 * time.Millisecond, never, time.Second, Timing},
		"a window below a watchdog":          {10 * time.Millisecond, 11 * time.Millisecond, time.Second, Fails},
	} {
		subject := byPause(func(plan faults.Plan) []finding.Violation {
			switch pause := longestPause(plan); {
			case pause >= c.watchdog:
				return []finding.Violation{watchdog}
			case pause >= c.from && pause < c.until && len(switchesOf(plan)) == 2:
				return []finding.Violation{v}
			}
			return nil
		})
		plan := pauseOf(c.from)
		plan.Goroutines.Switches = append(plan.Goroutines.Switches, faults.Switch{File: "b.go", Line: 1, Goroutine: 2, Occurrence: 1})
		f := &finding.Failure{Subject: subject, Violation: v, Outcome: &finding.Outcome{Plan: plan}}
		if got := judge(f); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
