package search

import (
	"fmt"
	"iter"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	_ "github.com/fencepost-sim/fencepost/sim" // defines the faults
)

func TestCrashesComeFirstAndEachKindVisitsEveryCallSiteBeforeAnyAgain(t *testing.T) {
	var sites []Site // five polls, and then a call from another line
	for i, code := range []digest.Sum{1, 1, 1, 1, 1, 2} {
		s := siteAt("a", "http.bank", i+1, 0)
		s.Call, s.Code = true, code
		sites = append(sites, s)
	}
	kinds := []faults.Kind{faults.Crash, faults.Stall, faults.LoseCall, faults.LoseReply}
	x := Searcher{Setting: injection.Setting{
		LeaseSpans: []time.Duration{time.Second}, Allows: func(k faults.Kind) bool { return slices.Contains(kinds, k) },
	}}
	all := x.FaultsAt(sites)
	turns := slices.Concat([]faults.Kind{faults.Crash, faults.Crash}, kinds, kinds)
	distinct, polls := map[faults.Fault]bool{}, map[faults.Kind]bool{}
	for i, fault := range all {
		if distinct[fault] = true; i < len(turns) && fault.Kind != turns[i] {
			t.Errorf("turn %d is of %s", i, fault.Kind)
		}
		if first := fault.Occurrence == 1 || fault.Occurrence == 6; !first {
			polls[fault.Kind] = true
		} else if polls[fault.Kind] {
			t.Errorf("%s comes after a repeated poll", fault)
		}
	}
	if want := len(sites) * (3 + 2 + 1 + 1); len(all) != want || len(distinct) != want { // the positions of the kinds
		t.Errorf("%d faults, %d distinct, want %d", len(all), len(distinct), want)
	}
}

// idle returns a search whose runs do nothing for a while.
func idle(took func(Trial) time.Duration) *Searcher {
	x := &Searcher{
		Baseline: &journal.Journal{}, Setting: injection.Setting{Allows: func(faults.Kind) bool { return true }},
		Run: func(trial Trial, _ Hooks) (*journal.Journal, func() bool, error) {
			time.Sleep(took(trial))
			return &journal.Journal{}, nil, nil
		},
	}
	x.Begin()
	return x
}

func TestALongSearchReportsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		x := idle(func(Trial) time.Duration { return progressInterval * 2 / 3 })
		x.Progress = func(extent string) { lines = append(lines, extent) }
		for range 4 {
			ByName("random").Stages(x, 1)
		}
		if want := slices.Repeat([]string{"1 of 1 random plans"}, 2); !slices.Equal(lines, want) {
			t.Errorf("got %q, want %q", lines, want)
		}
	})
}

// The adaptive source's plans say how many results it had seen when it chose them.
func TestTheSequenceDependsNeitherOnTheCoresNorOnTheBudget(t *testing.T) {
	sequence := func(cores int, budget time.Duration) (seeds []uint64) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
		synctest.Test(t, func(*testing.T) {
			x := idle(func(trial Trial) time.Duration { return time.Duration(1+trial.Seed*7%13) * time.Second })
			observe := func(trial Trial, _ *Hooks) func(*journal.Journal) func() {
				return func(*journal.Journal) func() { return func() { seeds = append(seeds, trial.Seed) } }
			}
			x.Deadline = time.Now().Add(budget)
			x.interleave(
				&source{weight: 2, quota: Endless, observe: observe, trial: func(i int) Trial { return Trial{Seed: uint64(i)} }},
				&source{weight: 1, observe: observe, adaptive: func() func() Trial {
					return func() Trial { return Trial{Seed: 1000 + uint64(len(seeds))} }
				}})
		})
		return seeds
	}
	short, long := sequence(1, 10*time.Minute), sequence(6, time.Hour)
	if len(short) < 50 || len(long) <= len(short) || !slices.Equal(short, long[:len(short)]) {
		t.Errorf("one core: %v\nsix: %v", short, long)
	}
}

func TestShrinkingStopsAtItsBudgetWithTheSmallestFailureSoFar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := Shrinker[int]{
			Trial:   Trial{Plan: faults.Plan{Faults: make([]faults.Fault, 100)}},
			Rules:   Rules{Budget: 9500 * time.Millisecond},
			Simpler: func(int) iter.Seq[int] { return slices.Values([]int{}) },
			Run: func(_ int, trial Trial) Verdict {
				time.Sleep(time.Second)
				return Verdict{Fails: true, Listed: trial.Plan}
			},
		}
		if s.Shrink(); len(s.Trial.Plan.Faults) != 90 {
			t.Errorf("%d faults are left, want 90", len(s.Trial.Plan.Faults))
		}
	})
}

func TestAPlanOfManyFaultsShrinksInFewRuns(t *testing.T) {
	var plan faults.Plan
	for i := range 36 {
		kind := []faults.Kind{faults.Crash, faults.PowerLoss, faults.Freeze}[i/3%3]
		at := siteAt(fmt.Sprint("member-", i%3), faultspec.TimePoint(time.Duration(i/3)*time.Second), 1, 0)
		plan.Faults = append(plan.Faults, at.Fault(kind, faults.Before))
	}
	needed, runs := plan.Faults[21:23], atomic.Int64{}
	s := Shrinker[int]{
		Trial: Trial{Plan: plan}, Fired: plan.Faults[:30],
		Simpler: func(int) iter.Seq[int] { return slices.Values([]int{}) },
		Run: func(_ int, trial Trial) Verdict {
			runs.Add(1)
			all := trial.Plan.Faults
			return Verdict{Fails: slices.Contains(all, needed[0]) && slices.Contains(all, needed[1]), Listed: trial.Plan}
		},
	}
	if s.Shrink(); !slices.Equal(s.Trial.Plan.Faults, needed) || runs.Load() >= int64(len(plan.Faults)) {
		t.Errorf("after %d runs:\n%s", runs.Load(), s.Trial.Plan)
	}
}
