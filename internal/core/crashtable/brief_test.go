package crashtable

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestPanicTakesTheBlockOfAnotherFindingButNotOfTheFirst(t *testing.T) {
	for panics, want := range []int{3, 2, 1, 1} {
		table := &Table{}
		for range 4 {
			table.Findings = append(table.Findings, Finding{Name: "a bug", failure: &finding.Failure{}})
		}
		table.Findings = append(table.Findings, make([]Finding, panics)...)
		blocks := 0
		for _, f := range table.failing() {
			if HasBlock(table, f) {
				blocks++
			}
		}
		if blocks != want {
			t.Errorf("beside %d panics, %d findings have a block, want %d", panics, blocks, want)
		}
	}
}
