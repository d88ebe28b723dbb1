package invariant

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func historiesOf(j *journal.Journal) (all [][]*operation) {
	h := newHistory()
	s := newState(j)
	for i := range j.Events {
		s.apply(&j.Events[i])
		h.observe(s, &j.Events[i])
		s.afterObserve(&j.Events[i])
	}
	return h.partitions(s)
}

// Every history of the named scenarios is decided. Where both methods apply, they agree.
func TestHistoriesOfScenariosAreDecided(t *testing.T) {
	t.Parallel()
	inOneOrder, searched, open, total := 0, 0, 0, 0
	for _, scenario := range scenarios.All {
		for _, variant := range scenarios.Variants() {
			if testing.Short() && variant != scenarios.Variants()[0] {
				continue
			}
			run, err := scenario.Run(scenarios.Options{Seed: 1, Variant: variant})
			if err != nil {
				t.Fatal(err)
			}
			for _, operations := range historiesOf(run.Journal) {
				decided := decide(operations)
				if decided != linearizable {
					t.Errorf("%s, %s: decided %d", scenario.Name, variant, decided)
				}
				if _, sequential := checkSequential(operations); !sequential {
					searched++
				} else if inOneOrder++; search(operations, 1e6) != decided {
					t.Errorf("%s, %s: the search comes to another decision than the only order", scenario.Name, variant)
				}
				for _, o := range operations {
					if total++; o.ret == never {
						open++
					}
				}
			}
			run.Journal.Recycle()
		}
	}
	t.Logf("%d deliveries had only one order, %d were searched; %d of %d operations were never answered", inOneOrder, searched, open, total)
	if inOneOrder == 0 || searched == 0 || open == 0 {
		t.Error("one kind of history is missing")
	}
}
