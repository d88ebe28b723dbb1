//go:build fencepost_integration

package replay

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestUnapprovedClub(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openClub)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
