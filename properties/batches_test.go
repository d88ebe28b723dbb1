package properties_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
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
	onlyInWholeSearch(t)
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
	check := func(plan ...faults.Fault) *journal.Journal {
		run, err := load.Run(faults.Plan{Faults: plan}, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		if found := properties.Violations(run.Journal); len(found) > 0 {
			t.Errorf("%v\n%s", explain(run.Journal, found[0]), run.Plan)
		}
		return run.Journal
	}
	for _, first := range at(protocol.OrderHandoff) {
		alone := check(first)
		cuts, lost := cutsAndLosses(alone)
		outage := first.Span > 0 && first.Kind != faults.LateCommand
		if (cuts == 1) != (first.Kind == faults.PartialBatch) || lost > 1 || lost > 0 && !outage {
			t.Errorf("%s: %d batches cut, %d attempts lost", first, cuts, lost)
		}
		for _, second := range at(protocol.OrderHandoff, protocol.AttemptRelease, protocol.AttemptSucceed) {
			if !reaches(alone, second) {
				continue // the run would be the same
			}
			both := check(first, second)
			if _, lost := cutsAndLosses(both); lost > 1 && second.Point == first.Point {
				t.Errorf("%s; %s: %d attempts lost", first, second, lost)
			}
			both.Recycle()
		}
	}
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
