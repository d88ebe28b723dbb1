package stress

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestJudgeBlamesTheCodeOnlyForWhatNoDelayOrErrorExcuses(t *testing.T) {
	plans := []faults.Fault{{Kind: faults.Pause, Span: Switch}, {Kind: faults.Pause, Span: time.Second}, {Kind: faults.IOError}}
	for _, c := range []struct {
		property, what string
		want           [3]Class // under each plan
	}{
		{"the assertion at a_test.go:1", "", [3]Class{Fails, Timing, Passes}},
		{NoPanic, "test panics: x\n    a_test.go:1 a.f\n    a.go:2 a.g", [3]Class{Fails, Timing, Passes}},
		{NoPanic, "test panics: x\n    a.go:2 a.g\n    a_test.go:1 a.f", [3]Class{Fails, Fails, Fails}},
		{NoDeadlock, "", [3]Class{Fails, Fails, Fails}},
		{NoRace, "", [3]Class{Fails, Fails, Fails}},
		{Ends, "", [3]Class{Fails, Timing, Fails}},
	} {
		for i, fault := range plans {
			v := finding.Violation{Property: c.property, What: c.what}
			if got := Judge(faults.Plan{Faults: []faults.Fault{fault}}, v); got != c.want[i] {
				t.Errorf("%v under %v: %s, want %s", v, fault, got, c.want[i])
			}
		}
	}
}
