//go:build fencepost_integration

package queuetest_test

// Plans that release 0.9 has kept, from its table and from its general search.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
)

func TestReleasedPlans(t *testing.T) {
	queue := func(claims queuetest.Claims, open func(*simtest.World) queuetest.Queue) func(testing.TB) {
		return func(t testing.TB) { queuetest.Check(t, tableOnly, claims, open) }
	}
	service := func(claims queuetest.ServiceClaims, open func(*simtest.World) queuetest.Service) func(testing.TB) {
		return func(t testing.TB) { queuetest.CheckService(t, tableOnly, claims, open) }
	}
	for name, check := range map[string]func(testing.TB){
		"retry":   queue(toyClaims, openToy(retriesInTwoSteps, 4)),
		"error":   queue(toyClaims, openToy(unfencedError, 4)),
		"success": queue(toyClaims, openToy(unfencedSuccess, 4)),
		"gate":    queue(toyClaims, openToy(keepsItsGate, 4)),
		"forgets": queue(toyClaims, openToy(forgetsAttempts, 4)),
		"reaper":  queue(basicClaims, openPoolFor(basicClaims, reaperDies)),
		"open":    service(dedupClaims, openEndpoint(failsOpen)),
		"release": service(dedupClaims, openEndpoint(releasesAnyState)),
		"batch":   service(outboxClaims, openOutbox(clearsBatch)),
		"cursor":  service(outboxClaims, openLog(skipsLateRows)),
	} {
		t.Run(name, func(t *testing.T) { twins.KeptPlansFailAgain(t, check) })
	}
}
