//go:build fencepost_integration

package locktest_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
)

// Plans that release 0.9 has kept, from its table and from its general search.

func TestReleasedPlans(t *testing.T) {
	for name, c := range map[string]struct {
		claims locktest.Claims
		open   func(*simtest.World) locktest.Lock
	}{
		"release":  {toyClaims, openToy(releasesAnyLock)},
		"renewal":  {toyClaims, openToy(waitsForRenewal)},
		"token":    {toyClaims, openToy(countsAtRelease)},
		"expiry":   {toyClaims, openToy(expiresLater)},
		"late":     {locktest.Claims{Recovery: sharedClaims.Recovery}, openGated(triesShareToken, false)},
		"takeover": {locktest.Claims{Recovery: 10 * time.Second, LongestHold: 4 * time.Second}, openExpiring(evictsAnyHolder)},
	} {
		t.Run(name, func(t *testing.T) {
			twins.KeptPlansFailAgain(t, func(t testing.TB) { locktest.Check(t, tableOnly, c.claims, c.open) })
		})
	}
}
