package stress

import (
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestAMessageThatVariesLeavesRoomForOtherSubtests(t *testing.T) {
	var state State
	for _, test := range []string{"Test/first", "Test/second"} {
		for i := range MaxVariants {
			state.addVariant(&finding.Outcome{}, finding.Violation{Test: test, What: "got x" + strings.Repeat(" x", i)})
		}
	}
	if got := len(state.Variants); got != ManyVariants+2 {
		t.Errorf("got %d variants", got)
	}
}

func TestAnAimedSearchNotesADeadlockAfterAPauseButNoTimeout(t *testing.T) {
	var s Search
	s.Target = &Target{}
	s.wanted(&finding.Outcome{
		Plan:       planOf(&faults.Interleaving{Switches: []faults.Switch{{Span: time.Second}}}),
		Violations: []finding.Violation{{Assertion: true, What: "too late"}, {Property: NoDeadlock}},
	})
	if got := s.State.Variants; len(got) != 1 || got[0].Violation.Property != NoDeadlock {
		t.Errorf("got %+v", got)
	}
}
