package properties_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/properties/mutants"
)

// TestMutantWorkloadsPassWithoutTheirMutant runs each mutant's workload and faults on the real
// engine, so that a similar real bug fails here.
func TestMutantWorkloadsPassWithoutTheirMutant(t *testing.T) {
	names := mutants.Names()
	err := explore.Each(len(names), func(i int) error {
		verdict, err := new(trials.Bench).Run(trials.Trial{Mutant: names[i]})
		if err == nil && len(verdict.Violations) > 0 {
			t.Errorf("%s: %s", verdict.Trial, verdict.Violations[0])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
