package stress

// What makes a failure of a test simpler, besides the shrinking of its switches.

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Shrink implements runner.Shrinker. It drops tests first, since that makes each later run cheaper.
func (s *Search) Shrink(f *finding.Failure, budget time.Duration) *finding.Failure {
	if s.Line(f.Violation).Class == AlwaysFails {
		return f
	}
	deadline := time.Now().Add(budget)
	f = withFewerTests(f, deadline)
	if f.Shrunk {
		return f
	}
	if len(f.Outcome.Journal.Goroutines.Switches) > manySwitches {
		f = withOneSwitch(f, time.Now().Add(budget/2))
	}
	f = f.ShrinkWithin(time.Until(deadline))
	if len(switchesOf(f.Outcome.Plan)) > 1 {
		f = withOneSwitch(f, deadline)
	}
	f = withFewerTests(f, deadline)
	if slices.ContainsFunc(switchesOf(f.Outcome.Plan), isPlainPause) {
		return shortestPause(f, deadline.Add(budget/2))
	}
	return f
}

// manySwitches is more than dropping them group by group can shrink in a few runs.
const manySwitches = 200

// withOneSwitch looks for a single switch that does the work of several. The switches of a random
// schedule often only decide which of some like goroutines gets to the one that matters. So it
// tries the early visits of their lines, whichever goroutine makes those.
func withOneSwitch(f *finding.Failure, deadline time.Time) *finding.Failure {
	const maxTries = 16
	if Pauses(f.Outcome.Plan) {
		return f
	}
	seen := newSurvey(rand.New(rand.NewPCG(f.Outcome.Seed, 0)), nil)
	if plain := again(f, only(f), world.Hooks{Visiting: seen.visiting}); plain != nil {
		return plain
	}
	lines := slices.DeleteFunc(seen.samples, func(at *sample[faults.Switch]) bool {
		return !slices.ContainsFunc(f.Outcome.Journal.Goroutines.Switches, func(s faults.Switch) bool {
			return s.File == at.point && s.Line == at.number
		})
	})
	var candidates []faults.Switch
	for visit := range earlyVisits {
		for _, at := range lines {
			if visit < at.visits {
				candidates = append(candidates, at.early[visit])
			}
		}
	}
	for _, candidate := range candidates[:min(len(candidates), maxTries)] {
		if time.Now().After(deadline) {
			break
		}
		if single := again(f, only(f, candidate), world.Hooks{}); single != nil {
			single.Unfinished = false
			return single
		}
	}
	return f
}

func isPlainPause(s faults.Switch) bool { return s.Span > 0 && !s.UntilTimer }

// withFewerTests drops the tests of a process that a failure does not need. It tries large groups
// of tests first, and then smaller ones.
func withFewerTests(f *finding.Failure, deadline time.Time) *finding.Failure {
	tests := runner.TestsOf(f.Subject)
	failing, _, _ := strings.Cut(f.Violation.Test, "/")
	for size := len(tests); size > 0; size /= 2 {
		for first := 0; first < len(tests) && time.Now().Before(deadline); {
			dropped := tests[first:min(first+size, len(tests))]
			rest := slices.DeleteFunc(slices.Clone(tests), func(test string) bool {
				return test != failing && slices.Contains(dropped, test)
			})
			fewer := withTests(f, rest)
			if fewer == nil {
				first += size
				continue
			}
			f = fewer
			tests = rest
		}
	}
	return f
}

// withTests returns the same failure with only some of its tests, or nil.
func withTests(f *finding.Failure, tests []string) *finding.Failure {
	all := f.Subject.(runner.SeveralTests)
	if len(tests) == 0 || len(tests) == len(all.Tests()) {
		return nil
	}
	fewer := *f
	fewer.Subject = all.WithTests(tests)
	return again(&fewer, f.Outcome.Plan, world.Hooks{})
}
