//go:build fencepost_integration

package queuetest_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Only a long outage shows the bug of this queue.
func TestOnlyAQuickTableLacksTheLargeFaults(t *testing.T) {
	for name, c := range map[string]struct {
		isQuick           bool
		outage, workloads string
		status            simtest.Status
	}{
		"quick": {true, "off", "off", simtest.PassedInPart},
		"whole": {false, "LOST", "ok", simtest.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			options := only(faults.Crash)
			options.Budget = time.Hour
			options.Quick = c.isQuick
			report := explore(t, options, leasedClaims, openLeased(needsAPoller))
			wantLabel(t, report, "in the handler", "long outage", c.outage)
			wantLabel(t, report, "other workloads", "no fault", c.workloads)
			if report.Status != c.status {
				t.Errorf("%s: %q", report.Status, report.Reasons)
			}
		})
	}
}
