package guards_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The only replica dies around its guard's commit, and stays down for days.
func TestGuardsWithDefaultOptionsHaveOneEffectOverDays(t *testing.T) {
	t.Parallel()
	const down = 5 * 24 * time.Hour
	for _, guard := range []scenarios.Guard{scenarios.Redis, scenarios.Postgres, scenarios.MongoDB} {
		for _, point := range []string{protocol.HandlerStart, protocol.HandlerEnd, string(protocol.AttemptSucceed)} {
			crash := faults.Fault{Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: faults.Before, Occurrence: 1, Span: down}
			if point == protocol.HandlerEnd {
				crash.Position = faults.After
			}
			workload := scenarios.Workload{Guard: guard, CloseAt: down + time.Hour}
			run, err := workload.Run(faults.Plan{Faults: []faults.Fault{crash}}, 1, scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			for _, violation := range properties.Violations(run.Journal) {
				t.Errorf("%s, a crash at %s: %s", guard, point, violation)
			}
			effects, lastStart := 0, time.Duration(0)
			for _, event := range run.Journal.Events {
				switch event.Kind {
				case journal.EffectPerformed:
					effects++
				case journal.HandlerStarted:
					lastStart = event.Time
				}
			}
			if effects != 1 || lastStart < down {
				t.Errorf("%s, a crash at %s: %d effects, and the last attempt at %v", guard, point, effects, lastStart)
			}
		}
	}
}
