package search

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

func planOf(t *testing.T, text string) faults.Plan {
	t.Helper()
	plan, err := faults.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestOneLongerFaultReplacesSeveral(t *testing.T) {
	outlastsLease := func(p faults.Plan) bool {
		var total time.Duration
		for _, fault := range p.Faults {
			total += fault.Span
		}
		return total >= 10*time.Second
	}
	got := applyPasses(conservativePasses, planOf(t, "freeze point=time.1s span=6s\npartition point=time.7s span=6s"), outlastsLease)
	if want := planOf(t, "freeze point=time.1s span=10s"); got.String() != want.String() {
		t.Errorf("got %s", got)
	}
}

func TestCrashReplacesReusePIDUnlessThePIDMatters(t *testing.T) {
	plan := planOf(t, "reuse-pid point=time.1s span=5s")
	for _, want := range []faults.Kind{faults.Crash, faults.ReusePID} {
		got := applyPasses(conservativePasses, plan, func(p faults.Plan) bool {
			return len(p.Faults) == 1 && (p.Faults[0].Kind == want || p.Faults[0].Kind == faults.ReusePID)
		})
		if got.Faults[0].Kind != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
