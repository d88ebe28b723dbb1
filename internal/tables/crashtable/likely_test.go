package crashtable

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// likelyPlans returns so many plans of one step and cell, numbered from 1.
func likelyPlans(step string, cell, count int) (plans []Plan) {
	for i := range count {
		trial := Trial{Faults: []faults.Fault{{Occurrence: i + 1}}}
		plans = append(plans, Plan{Trial: trial, Cell: cell, IsLikely: true, Steps: []string{step}})
	}
	return plans
}

func TestEveryStepGetsASampleBeforeAnyGetsAllAndTheStartComesLast(t *testing.T) {
	table := &Table{Cells: []Cell{{Fault: crash}, {Fault: lostRequest}}}
	plans := slices.Concat(likelyPlans(outcome.TheStart, 0, 101), likelyPlans("a", 0, 2), likelyPlans("a", 1, 7), likelyPlans("b", 1, 1))
	sampleStart(plans)
	first, rest, start := table.likelyRounds(plans)
	for want, part := range map[string][]Plan{
		"[a:1 a:3 a:5 a:7 b:1 a:1 a:2]":   first,
		"[a:2 a:4 a:6]":                   rest,
		"[t:1 t:21 t:41 t:61 t:81 t:101]": start,
	} {
		var names []string
		for _, plan := range part {
			names = append(names, fmt.Sprintf("%.1s:%d", plan.Steps[0], plan.Faults[0].Occurrence))
		}
		if got := fmt.Sprint(names); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
