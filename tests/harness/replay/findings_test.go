//go:build fencepost_integration

package replay

// Release 0.12 wrote the files of these tests, whose lines name findings and steps. Never
// regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestUnapprovedHotel(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openHotel)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
