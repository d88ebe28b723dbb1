//go:build fencepost_integration

package replay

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
