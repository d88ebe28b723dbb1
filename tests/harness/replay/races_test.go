//go:build fencepost_integration

package replay

// Release 0.13 wrote the files of these tests, whose lines name plain repeats, and races with
// another user, past a lease and in memory. Never regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)


func TestUnapprovedTheatre(t *testing.T) {
	for flow := range theatreFlows {
		t.Run(flow, func(t *testing.T) {
			check := &recorder{TB: t}
			servicetest.Check(check, tableOnly, openTheatre(flow))
			check.wantKeptPlans(servicetest.OutcomesAreApproved)
		})
	}
}
