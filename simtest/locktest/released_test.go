//go:build fencepost_integration

package locktest_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
)

// Plans that release 0.9 has kept, from its table and from its general search.

// errorLog keeps the errors of a Check, and does not fail.
type errorLog struct {
	testing.TB
	text strings.Builder
}

func (l *errorLog) Error(values ...any)                 { fmt.Fprintln(&l.text, values...) }
func (l *errorLog) Errorf(format string, values ...any) { l.Error(fmt.Sprintf(format, values...)) }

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
			plans, _ := filepath.Glob(filepath.Join("testdata", "simtest", "TestReleasedPlans-"+name, "*.txt"))
			log := &errorLog{TB: t}
			locktest.Check(log, tableOnly, c.claims, c.open)
			if failed := strings.Count(log.text.String(), "fails again: "); failed != len(plans) || failed == 0 {
				t.Fatalf("%d of %d plans fail again:\n%s", failed, len(plans), &log.text)
			}
		})
	}
}
