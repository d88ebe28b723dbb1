//go:build fencepost_integration

package replay

// Release 0.11 wrote the files of these tests, whose lines name causes. Never regenerate them.

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestShopWithCauses(t *testing.T) {
	servicetest.Check(t, tableOnly, openShop)
	wantReleasedFile(t, "353488c5")
}

// Three of the lines begin with known in place of approve, as the release advises for a bug. The
// release has missed the race in bookCourt, so its lines must cover everything else, and not that.
func TestApprovedClub(t *testing.T) {
	const missed = "POST /book races with POST /leave on redis:member"
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openClub)
	if !strings.Contains(check.errors.String(), "finding 1: "+missed) {
		t.Errorf("want %q, got:\n%s", missed, &check.errors)
	}
	servicetest.Check(t, tableOnly, func(w *simtest.World) servicetest.Service {
		club := openClub(w)
		club.Known = []string{missed + " when: no fault"}
		return club
	})
	wantReleasedFile(t, "8af117ef")
}

func TestUnapprovedClub(t *testing.T) {
	check := &recorder{TB: t}
	servicetest.Check(check, tableOnly, openClub)
	check.wantKeptPlans(servicetest.OutcomesAreApproved)
}
