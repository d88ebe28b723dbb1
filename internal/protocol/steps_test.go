package protocol

import (
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
)

func TestStepsAreUniqueAndWritesDescribeTheirCrashState(t *testing.T) {
	seen := map[store.Point]bool{}
	for _, step := range Steps() {
		if seen[step.Point] {
			t.Errorf("%s appears twice in the table", step.Point)
		}
		seen[step.Point] = true
		if step.Write != (step.Left != "") {
			t.Errorf("%s: a write says what a crash leaves behind, a read does not: %v %q", step.Point, step.Write, step.Left)
		}
	}
}
