package checkers_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// A worker freezes after its last lease check. When its start is recorded, another worker has
// handled the event, and runs the next one. Real processes report a start that late.
func TestAStartThatIsReportedAfterAThawCountsFromTheFreeze(t *testing.T) {
	load := scenarios.Workload{
		Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 3, Do: scenarios.Work{Time: 20 * time.Second}}},
	}
	run, err := load.Run(faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Freeze, Process: faults.AnyProcess, Point: protocol.HandlerStart,
		Position: faults.Before, Occurrence: 1, Span: 70 * time.Second,
	}}}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	j := run.Journal
	violated := func() (ids []string) {
		for _, violation := range properties.Violations(j) {
			ids = append(ids, strings.Fields(violation.Property)[0])
		}
		return ids
	}
	first := func(kind journal.Kind) int {
		return slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == kind })
	}
	if ids := violated(); !slices.Contains(ids, "I7") || !slices.Contains(ids, "I11") {
		t.Errorf("with exact times the start is late, but only %v are violated", ids)
	}
	j.Events[first(journal.RunStarted)].Data.(*journal.Start).Slack = time.Second
	if ids := violated(); len(ids) > 0 {
		t.Errorf("the start may precede the freeze, but %v are violated", ids)
	}
	j.Events[first(journal.ProcessFrozen)].Time = j.Events[first(journal.ProcessThawed)].Time
	if ids := violated(); !slices.Contains(ids, "I7") || !slices.Contains(ids, "I11") {
		t.Errorf("a later freeze does not explain the start, but only %v are violated", ids)
	}
}
