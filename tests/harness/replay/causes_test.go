package replay

// Release 87a66d5b wrote the files of these tests, whose lines name causes. Never regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestShopWithCauses(t *testing.T) {
	servicetest.Check(t, tableOnly, openShop)
	wantReleasedFile(t, "353488c5")
}

// Three of the lines begin with known in place of approve, as the release advises for a bug.
func TestApprovedClub(t *testing.T) {
	servicetest.Check(t, tableOnly, openClub)
	wantReleasedFile(t, "8af117ef")
}

func TestUnapprovedClub(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openClub)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
