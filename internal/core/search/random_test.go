package search

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// ring returns a search of members that each send to the next, and those sends.
func ring(members ...string) (x *Searcher, sends []Site) {
	for i, member := range members {
		send := siteAt(member, "net.send."+members[(i+1)%len(members)], 1, 0)
		send.Call = true
		sends = append(sends, send)
	}
	x = &Searcher{Setting: injection.Setting{
		LeaseSpans: []time.Duration{time.Second}, Allows: func(faults.Kind) bool { return true },
	}}
	x.Observe(sends)
	return x, sends
}

func TestMostRandomPlansLeaveAClusterAMajority(t *testing.T) {
	const plans = 100
	outage := siteAt("a", faultspec.TimePoint(time.Second), 1, 0).Crash(faults.Before)
	withOneVictim := func(members ...string) (count int) {
		x, sends := ring(members...)
		for number := range plans {
			all := []faults.Fault{outage}
			for _, send := range sends {
				all = append(all, send.Crash(faults.Before))
			}
			if all = x.varied(Seeded(1, number), all).Plan.Faults; all[0] != outage {
				t.Fatalf("the outage is gone: %v", all)
			}
			if len(all) == 2 {
				count++
			}
		}
		return count
	}
	if three, two := withOneVictim("a", "b", "c"), withOneVictim("a", "b"); three <= plans/2 || three == plans || two > 0 {
		t.Errorf("of %d plans, %d hit one of three members, and %d one of two", plans, three, two)
	}
}

func TestAnotherSeedTriesTheSameSingleFaultsInAnotherOrder(t *testing.T) {
	x, sends := ring("a", "b", "c")
	one := x.FaultsAt(sends)
	x.Seed++
	other := x.FaultsAt(sends)
	missing := func(f faults.Fault) bool { return !slices.Contains(other, f) }
	if slices.Equal(one, other) || len(one) != len(other) || slices.ContainsFunc(one, missing) {
		t.Errorf("%v\n%v", one, other)
	}
}

func TestWithoutCrashesNoLostProcessRestarts(t *testing.T) {
	x, sends := ring("a", "b", "c")
	x.Allows = func(kind faults.Kind) bool { return kind != faults.Crash }
	x.Expendable = []injection.Expendable{{Count: 1, Processes: []string{"a", "b", "c"}}}
	var all []faults.Fault
	for _, send := range sends {
		all = append(all, send.Fault(faults.SilentCrash, faults.Before))
	}
	all[0].Span = time.Second
	if got := x.survivable(x.trialWith(all...)).Plan.Faults; !slices.Equal(got, all[1:2]) {
		t.Errorf("got %v, want only the loss of b", got)
	}
}

func TestPowerLossesAtTwoTimesHaveOtherRandomOutcomes(t *testing.T) {
	d, _ := injection.Lookup(faults.PowerLoss)
	outcomes := func(at time.Duration) []int {
		return d.Counts(siteAt("a", faultspec.TimePoint(at), 1, at).Fault(d.Kind, faults.Before))
	}
	if first := outcomes(time.Second); slices.Equal(first, outcomes(2*time.Second)) {
		t.Errorf("both have %v", first)
	}
}
