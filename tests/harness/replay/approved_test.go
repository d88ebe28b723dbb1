//go:build fencepost_integration

package replay

import (
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// With only the ignore line, the same shop fails.
func TestUnapprovedShop(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openShop)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
