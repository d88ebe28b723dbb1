package search

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

func TestShardsTogetherRunEveryCaseOnce(t *testing.T) {
	for _, count := range []int{0, 1, 2, round, 3*round + 1} {
		numbers := Strategy[int]{Count: count, Case: func(i int) int { return i }}
		times := make([]int, count)
		for shard := range 3 {
			err := Run(numbers, Shard{shard, 3}, func(c int) (*int, error) { return &c, nil },
				func(number int, c *int) bool {
					if times[*c]++; number != *c {
						t.Errorf("case %d was collected as %d", *c, number)
					}
					return false
				})
			if err != nil {
				t.Fatal(err)
			}
		}
		if slices.ContainsFunc(times, func(n int) bool { return n != 1 }) {
			t.Errorf("runs per case: %v", times)
		}
	}
}

// The subject fails only with four faults. Random plans have one, so only a guided search finds the
// failure.
func TestGuidanceBuildsOnNovelCasesUntilTheBudgetIsSpent(t *testing.T) {
	fault := func(Source) faults.Fault { return faults.Fault{Kind: faults.Crash} }
	plan := func(s Source) faults.Plan { return faults.Plan{Faults: []faults.Fault{fault(s)}} }
	budget, maxFaultsSeen := &Budget{Failures: 1}, 0
	complete, err := Completed(Run(Trials(1, plan, fault).Guided(2000), Shard{},
		func(c Trial) (*Trial, error) { return &c, budget.Spend(c.Plan.Size() == 4) },
		func(_ int, c *Trial) (novel bool) {
			novel, maxFaultsSeen = c.Plan.Size() > maxFaultsSeen, max(maxFaultsSeen, c.Plan.Size())
			return novel
		}))
	if complete || err != nil || maxFaultsSeen != 4 {
		t.Errorf("complete: %t, error: %v, most faults: %d", complete, err, maxFaultsSeen)
	}
}
