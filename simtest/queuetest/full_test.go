//go:build fencepost_integration

package queuetest_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Only a long outage shows the bug of this queue.
func TestLargeFaultsNeedAWholeSearchOrAFullTable(t *testing.T) {
	for name, c := range map[string]struct {
		runs              int
		full, wellBehaved bool
		outage, workloads string
		status            simtest.Status
	}{
		"no search":    {simtest.NoRuns, false, false, "off", "off", simtest.Passed},
		"whole search": {0, false, false, "LOST", "ok", simtest.Failed},
		"FullTable":    {simtest.NoRuns, true, false, "LOST", "ok", simtest.Failed},
		"WellBehaved":  {simtest.NoRuns, false, true, "LOST", "ok", simtest.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			options := only(faults.Crash)
			options.Budget = time.Hour
			options.Runs = c.runs
			options.FullTable = c.full
			claims := leasedClaims
			claims.WellBehaved = c.wellBehaved
			report := explore(t, options, claims, openLeased(needsAPoller))
			wantLabel(t, report, "in the handler", "long outage", c.outage)
			wantLabel(t, report, "other workloads", "no fault", c.workloads)
			if report.Status != c.status {
				t.Errorf("%s: %q", report.Status, report.Reasons)
			}
		})
	}
}
