package properties_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Each batch is cut after each of its documents. The process then carries on, or dies.
func TestABatchThatIsAppliedInPartConverges(t *testing.T) {
	const size = 4
	points := []store.Point{
		protocol.DeliveryCreate, protocol.AttemptCreate, protocol.AttemptClaim, protocol.AttemptRelease,
		protocol.AttemptSucceed, protocol.DeliverySucceed, protocol.EventRestamp, protocol.EventSettle,
	}
	at := func(kind faults.Kind, point store.Point, position faults.Position) faults.Fault {
		return faults.Fault{Kind: kind, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: 1}
	}
	for _, delivery := range []engine.Guarantee{engine.AtLeastOnce, engine.AtMostOnce} {
		load := scenarios.Workload{Workers: size, Keyed: true, JoinAt: 10 * time.Second, Topics: []scenarios.TopicLoad{{
			Events: 2 * size, Together: 2 * size, Options: engine.SubscribeOptions{Unordered: true, Delivery: delivery},
		}}}
		for _, point := range points {
			for variant := range 2 * (size - 1) {
				cut, crash := at(faults.PartialBatch, point, faults.Before), at(faults.Crash, point, faults.Unanswered)
				cut.Count, crash.Span = 1+variant/2, time.Second
				plan, mayLose := faults.Plan{Faults: []faults.Fault{cut}}, 0
				if variant%2 == 1 { // what waits in a buffer must not count
					plan.Faults, mayLose = append(plan.Faults, crash), size
				}
				if point == protocol.AttemptRelease {
					plan.Faults = append(plan.Faults, at(faults.LoseReply, protocol.AttemptClaim, faults.Unanswered))
				}
				run, err := load.Run(plan, 1, scenarios.Bug{})
				if err != nil {
					t.Fatal(err)
				}
				interrupted, lost := cutsAndLosses(run.Journal)
				if found := properties.Violations(run.Journal); len(found) > 0 || interrupted != 1 || lost > mayLose {
					t.Errorf("%s: %d batches cut, %d attempts lost, %v\n%s", delivery, interrupted, lost, found, plan)
				}
			}
		}
	}
}

func cutsAndLosses(j *journal.Journal) (cuts, losses int) {
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Reply:
			if event.Kind == journal.Applied && strings.Contains(data.Error, "batch was interrupted") {
				cuts++
			}
		case *journal.Write:
			if data.Point == string(protocol.Reap) {
				losses++
			}
		}
	}
	return cuts, losses
}
