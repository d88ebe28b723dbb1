package stress

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestTheCodeIsBlamedOnlyForWhatNoDelayOrErrorExcuses(t *testing.T) {
	pause := faults.Plan{Goroutines: &faults.Interleaving{Switches: []faults.Switch{{Span: time.Second}}}}
	runs := []struct {
		plan      faults.Plan
		overtaken bool
	}{
		{plan: faults.Plan{Faults: []faults.Fault{{Kind: faults.Pause, Span: time.Microsecond}}}},
		{plan: faults.Plan{Faults: []faults.Fault{{Kind: faults.Pause, Span: time.Second}}}},
		{plan: faults.Plan{Faults: []faults.Fault{{Kind: faults.IOError}}}},
		{plan: pause},
		{plan: pause, overtaken: true},
	}
	for _, c := range []struct {
		property string
		inCode   bool
		want     [5]Class // in each run
	}{
		{"the assertion at a_test.go:1", false, [5]Class{Fails, Timing, Passes, undecided, Timing}},
		{NoPanic, false, [5]Class{Fails, Timing, Passes, Timing, Timing}},
		{NoPanic, true, [5]Class{Fails, Fails, Fails, Fails, Fails}},
		{NoDeadlock, false, [5]Class{Fails, Fails, Fails, Fails, undecided}},
		{NoDeadlock, true, [5]Class{Fails, Fails, Fails, Fails, Fails}},
		{NoRace, false, [5]Class{Fails, Fails, Fails, Fails, Fails}},
		{Ends, false, [5]Class{Fails, Timing, Fails, undecided, Timing}},
	} {
		for i, run := range runs {
			v := finding.Violation{Property: c.property, InCode: c.inCode}
			if got := classOf(run.plan, v, run.overtaken); got != c.want[i] {
				t.Errorf("%+v in run %d: %q, want %q", v, i, got, c.want[i])
			}
		}
	}
}
