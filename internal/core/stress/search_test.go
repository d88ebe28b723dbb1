package stress

import (
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// tooSlow is a test whose every run is abandoned.
type tooSlow struct{ finding.Subject }

func (tooSlow) Run(faults.Plan, uint64, world.Hooks) (*finding.Outcome, error) {
	return &finding.Outcome{Abandoned: "too slow"}, nil
}

func TestATestWhoseRunsAreAllAbandonedDoesNotPass(t *testing.T) {
	verdict, err := (&Search{Subject: tooSlow{}}).Run(nil)
	if verdict.Class != NotSimulated || err == nil || err.Error() != "too slow" {
		t.Errorf("got %q, %v", verdict.Class, err)
	}
}
