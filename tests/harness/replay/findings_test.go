//go:build fencepost_integration

package replay

// Release 0.12 wrote the files of these tests, whose lines name findings and steps. Never
// regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// The release wrote the lines with FENCEPOST_APPROVE=known.
func TestKnownHotel(t *testing.T) {
	servicetest.Check(t, tableOnly, openHotel)
	wantReleasedFile(t, "72687b32")
}

// The release wrote the lines with FENCEPOST_APPROVE=1.
func TestApprovedHotel(t *testing.T) {
	servicetest.Check(t, tableOnly, openHotel)
	wantReleasedFile(t, "f919e993")
}

func TestUnapprovedHotel(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openHotel)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
