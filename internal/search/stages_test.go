package search

import (
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/injection"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	_ "github.com/fencepost-sim/fencepost/sim" // defines the faults
	"github.com/fencepost-sim/fencepost/sim/journal"
)

func TestCrashesComeFirstAndThenKindsTakeTurnsAtNewCallSites(t *testing.T) {
	var sites []Site // five polls, and then a call from another line
	for i, code := range []digest.Sum{1, 1, 1, 1, 1, 2} {
		s := siteAt("a", "http.bank", i+1, 0)
		s.Call, s.Code = true, code
		sites = append(sites, s)
	}
	kinds := []faults.Kind{faults.Crash, faults.Stall, faults.LoseCall, faults.LoseReply}
	x := Staged{Setting: injection.Setting{
		LeaseSpans: []time.Duration{time.Second}, Allows: func(k faults.Kind) bool { return slices.Contains(kinds, k) },
	}}
	all := x.FaultsAt(sites)
	var crashed, lost []int
	for _, fault := range all[:len(sites)] {
		if fault.Kind == faults.Crash {
			crashed = append(crashed, fault.Occurrence)
		}
	}
	if want := []int{1, 6, 2, 3, 4, 5}; !slices.Equal(crashed, want) {
		t.Errorf("the first crashes are at %v, want %v", crashed, want)
	}
	for i, fault := range all[len(sites):][:2*len(kinds)] {
		if fault.Kind != kinds[i%len(kinds)] {
			t.Errorf("turn %d is of %s", i, fault.Kind)
		}
		if fault.Kind == faults.LoseReply {
			lost = append(lost, fault.Occurrence)
		}
	}
	if slices.Sort(lost); !slices.Equal(lost, []int{1, 6}) {
		t.Errorf("the first replies are lost at %v", lost)
	}
	distinct := map[faults.Fault]bool{}
	for _, fault := range all {
		distinct[fault] = true
	}
	if want := len(sites) * (1 + 3 + 2 + 1); len(all) != want || len(distinct) != want { // the positions of the kinds
		t.Errorf("%d faults, %d distinct, want %d", len(all), len(distinct), want)
	}
}

func TestALongStageReportsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		x := Staged{
			Baseline: &journal.Journal{}, Setting: injection.Setting{Allows: func(faults.Kind) bool { return true }},
			Progress: func(extent string) { lines = append(lines, extent) },
			Run: func(Trial, func(int, []int)) (*journal.Journal, func(), error) {
				time.Sleep(progressInterval * 2 / 3)
				return &journal.Journal{}, nil, nil
			},
		}
		x.Begin()
		for range 4 {
			x.Random(1)
		}
		if want := slices.Repeat([]string{"1 of 1 random plans"}, 2); !slices.Equal(lines, want) {
			t.Errorf("got %q, want %q", lines, want)
		}
	})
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
