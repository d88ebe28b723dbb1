package properties_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// I1 with default options, while work waits for longer than any retention.

func TestNoEventIsLostOverWeeks(t *testing.T) {
	searchtest.OnlyInWhole(t)
	for _, wait := range mutants.Waits() {
		for _, unordered := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, unordered=%v", wait.Name, unordered), func(t *testing.T) {
				t.Parallel()
				workload := wait.Workload
				workload.Topics = slices.Clone(workload.Topics)
				workload.Topics[0].Options.Unordered = unordered
				for seed, crashAt := range crashPoints {
					plan := faults.Plan{Faults: slices.Clone(wait.Faults), Schedule: faults.Seeded}
					if crashAt != "" {
						plan.Faults = append(plan.Faults, faults.Fault{
							Kind: faults.Crash, Process: faults.AnyProcess, Point: string(crashAt), Position: faults.After,
							Occurrence: 1, Span: 5 * time.Second,
						})
					}
					run, err := workload.Run(plan, uint64(seed+1), scenarios.Bug{})
					if err != nil {
						t.Fatal(err)
					}
					checkAllFinished(t, run, wait.Status)
					endsLate := func(e journal.Event) bool { return e.Kind == journal.HandlerEnded && e.Time >= wait.Lasts }
					if crashAt == "" && !slices.ContainsFunc(run.Journal.Events, endsLate) {
						t.Errorf("no handler ends after %v, so nothing has waited for that long", wait.Lasts)
					}
					run.Journal.Recycle()
				}
			})
		}
	}
}

// crashPoints has the step after which each run has a crash. The first has none.
var crashPoints = []store.Point{
	"", protocol.DeliveryCreate, protocol.AttemptFail, protocol.CollectDeliveries, protocol.EventKeep,
	protocol.CollectLease,
}

func checkAllFinished(t *testing.T, run *scenarios.Run, status string) {
	t.Helper()
	for _, violation := range properties.Violations(run.Journal) {
		t.Errorf("%s\nworkload %s\nseed %d\n%s", searchtest.Explain(run.Journal, violation), run.Workload, run.Seed, run.Plan)
	}
	outcomes := scenarios.Outcomes(run.Journal)
	if len(outcomes) == 0 {
		t.Error("no event was published")
	}
	for _, outcome := range outcomes {
		if outcome.Status != status {
			t.Errorf("event %s ends as %q after the attempts %v, want %q\n%s", outcome.EventID, outcome.Status, outcome.Attempts, status, run.Plan)
		}
	}
}
