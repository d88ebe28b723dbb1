package stress

// How the tests share the budget. Each gets a first look. Most of the rest goes to those that still
// reach new pairs of lines, and the last part looks for data races.

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// The parts of the budget for the first look, and for data races.
const firstLook, forRaces = 0.35, 0.2

func (s *session) searchAll(ctx context.Context) error {
	tests := s.where(func(t *Test) bool { return t.binary != nil })
	if s.Replay {
		return s.phase(ctx, tests, s.Budget, false)
	}
	fmt.Fprintf(s.progress, "searching %s for %v\n", page.Plural(len(tests), "test"), s.Budget)
	raceTime := time.Duration(forRaces * float64(s.Budget))
	if s.Race || s.NoRace {
		raceTime = 0
	}
	first := time.Duration(firstLook * float64(s.Budget))
	if err := s.phase(ctx, tests, first, false); err != nil {
		return err
	}
	s.regroup()
	if tests = s.where(func(t *Test) bool { return t.binary != nil && t.Class == "" || t.isOpen() && !t.Complete }); len(tests) > 0 {
		fmt.Fprintf(s.progress, "going on with %s\n", page.Plural(len(tests), "test"))
	}
	if err := s.phase(ctx, tests, s.Budget-raceTime-first, false); err != nil || raceTime == 0 {
		return err
	}
	s.left = 0 // the race detector gains little from more than its part
	return s.phase(ctx, s.withRaceDetector(ctx), raceTime, true)
}

// isOpen reports whether more runs could still find a bug.
func (t *Test) isOpen() bool { return t.Class == core.Passes || t.Class == core.Timing }

func (o *Outcome) where(holds func(*Test) bool) []*Test {
	return slices.DeleteFunc(slices.Clone(o.Tests), func(t *Test) bool { return !holds(t) })
}

// regroup splits the tests that are too large into their subtests, and adds the parallel tests of
// each package as one, since go test runs those together.
func (s *session) regroup() {
	var tests, parallel []*Test
	for i, t := range s.Tests {
		split := len(t.Subtests) > 1 && len(s.subtestPattern(t.Name)) == 0
		if !split || t.Class != core.NotSimulated {
			tests = append(tests, t)
		}
		if t.Parallel && t.isOpen() && !split {
			parallel = append(parallel, t)
		}
		for _, name := range t.Subtests {
			if t.Complete = t.Complete || split; split {
				tests = append(tests, &Test{TestedPackage: t.TestedPackage, Name: name, binary: t.binary})
			}
		}
		if i+1 == len(s.Tests) || s.Tests[i+1].binary != t.binary {
			if len(parallel) > 1 {
				tests = append(tests, together(parallel))
			}
			parallel = nil
		}
	}
	s.Tests = tests
}

// withRaceDetector builds the packages again, and returns the tests that could have a race.
func (s *session) withRaceDetector(ctx context.Context) []*Test {
	tests := s.where(func(t *Test) bool { return t.isOpen() && t.Concurrent })
	if len(tests) == 0 {
		return nil
	}
	fmt.Fprintln(s.progress, "building with the race detector; --no-race leaves that out")
	build, err := overlay.PrepareStress(s.buildFlags(true), s.progress)
	for _, t := range tests {
		if b := t.binary; err == nil && b.racePath == "" {
			b.racePath = strings.TrimSuffix(b.path, ".test") + "-race.test"
			err = build.Compile(ctx, t.ImportPath, b.racePath)
		}
	}
	if err != nil {
		s.Notes = append(s.Notes, "data races were not looked for: "+strings.Join(strings.Fields(err.Error()), " "))
		return nil
	}
	return tests
}

// weight is a test's claim on the budget. Without new pairs it has the least.
func (t *Test) weight() float64 { return 0.1 + math.Log2(float64(1+t.NewPairs)) }

// phase searches tests on all cores, for some time and for what earlier phases have left. A run
// that is too slow for its test's share comes on top, so that it takes little from the other tests.
func (s *session) phase(outer context.Context, tests []*Test, budget time.Duration, race bool) error {
	workers, weights := max(1, min(runtime.GOMAXPROCS(0), len(tests))), 0.0
	for _, t := range tests {
		weights += t.weight()
	}
	finished := 0
	s.left += budget
	var mutex sync.Mutex
	group, ctx := errgroup.WithContext(outer)
	group.SetLimit(workers)
	// Each test overruns its share a little. The last ones pay for that, so they promise the least.
	for _, test := range slices.SortedStableFunc(slices.Values(tests), func(a, b *Test) int { return b.NewPairs - a.NewPairs }) {
		// What earlier tests have left over goes to the later ones.
		group.Go(func() error {
			mutex.Lock()
			share := max(time.Duration(min(1, float64(workers)*test.weight()/weights)*float64(s.left)), time.Millisecond)
			began := time.Now()
			mutex.Unlock()
			if err := s.search(ctx, test, share, runtime.GOMAXPROCS(0)/workers, race); err != nil {
				return fmt.Errorf("%s %s: %w", test.ImportPath, test.Name, err)
			}
			mutex.Lock()
			defer mutex.Unlock()
			s.left, weights = s.left-min(time.Since(began), 2*share)/time.Duration(workers), weights-test.weight()
			finished++
			s.done(test, finished, len(tests))
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return s.judgeAlwaysFailing(outer)
}

// add merges the result of a further search into that of the test.
func (t *Test) add(next core.Result, race bool) {
	last := t.Result
	switch {
	case last.Class == "", next.Class == core.Fails, next.Class == core.Timing && (last.Class != core.Timing || next.Margin < last.Margin):
		t.Result, t.race = next, race
	case next.Class == core.NotSimulated && !slices.Contains(next.Incomplete, next.Reason):
		next.Incomplete = append(next.Incomplete, "a later part of the search stopped: "+next.Reason)
	}
	t.Runs, t.Rounds, t.NewPairs = last.Runs+next.Runs, last.Rounds+next.Rounds, next.NewPairs
	t.Concurrent, t.Obsolete = last.Concurrent || next.Concurrent, append(last.Obsolete, next.Obsolete...)
	if !race {
		t.Complete = next.Complete
	}
	t.Incomplete = slices.Compact(slices.Sorted(slices.Values(append(last.Incomplete, next.Incomplete...))))
	t.Accepted = slices.Clone(next.Accepted)
	for i, note := range last.Accepted { // both have a note for each line of the file
		if len(t.Accepted) <= i {
			t.Accepted = append(t.Accepted, note)
		} else if !strings.Contains(note, core.NotMet) {
			t.Accepted[i] = note
		}
	}
}
