//go:build fencepost_integration

package replay

// Release 0.11 wrote the files of these tests, whose lines name causes. Never regenerate them.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestUnapprovedClub(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openClub)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
