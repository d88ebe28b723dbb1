package properties_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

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

// A handoff is a success and the next claim. Only an outage may cost an attempt, and only one.
func TestABatchOfAnOrderedTopicSurvivesEveryPairOfFaults(t *testing.T) {
	searchtest.OnlyInWhole(t)
	at := func(points ...store.Point) (all []faults.Fault) {
		for _, point := range points {
			for _, kind := range []faults.Kind{
				faults.PartialBatch, faults.LoseCall, faults.LoseReply, faults.LateCommand, faults.Conflict,
				faults.Crash, faults.Freeze, faults.Rollback,
			} {
				entry, _ := faults.Lookup(kind)
				for _, position := range entry.Positions {
					fault := faults.Fault{Kind: kind, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: 1}
					if entry.Span != "" {
						fault.Span = 40 * time.Second
					}
					if point == protocol.AttemptSucceed {
						fault.Occurrence = 3 // two precede the first handoff
					}
					all = append(all, fault)
				}
			}
		}
		return all
	}
	load := scenarios.Workload{Replicas: 2, JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
		Events: 6, Together: 6, Options: engine.SubscribeOptions{RetryDelay: time.Minute},
	}}}
	var trials []explore.Trial
	for _, first := range at(protocol.OrderHandoff) {
		alone := explore.Case{Workload: load, Seed: 1}.With(first)
		trials = append(trials, explore.Trial{Case: alone, Then: func(o *explore.Outcome, _ *explore.Result) (both []explore.Trial) {
			for _, second := range at(protocol.OrderHandoff, protocol.AttemptRelease, protocol.AttemptSucceed) {
				if reaches(o.Journal, second) { // otherwise the run would be the same
					both = append(both, explore.Trial{Case: alone.With(second)})
				}
			}
			return both
		}})
	}
	searchtest.Require(t, explore.Once(trials...), func(o *explore.Outcome) {
		cuts, lost := cutsAndLosses(o.Journal)
		first, last := o.Plan.Faults[0], o.Plan.Faults[len(o.Plan.Faults)-1]
		outage := first.Span > 0 && first.Kind != faults.LateCommand
		isWrongAlone := (cuts == 1) != (first.Kind == faults.PartialBatch) || lost > 0 && !outage
		if lost > 1 && last.Point == first.Point || len(o.Plan.Faults) == 1 && isWrongAlone {
			t.Errorf("%d batches cut, %d attempts lost:\n%s", cuts, lost, o.Plan)
		}
	})
}

// reaches reports whether a run has the call at which a fault of any process would fire.
func reaches(j *journal.Journal, fault faults.Fault) bool {
	calls := 0
	for _, event := range j.Events {
		if event.Kind == journal.Issued && event.Data.(*journal.Command).Point == fault.Point {
			calls++
		}
	}
	return calls >= fault.Occurrence
}
