//go:build fencepost_integration

package replay

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestUnapprovedHotel(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openHotel)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
