package explore

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Loads returns all bases, plus workloads that reach no new step but give the engine more work.
func Loads() []Base {
	unordered := engine.SubscribeOptions{Unordered: true}
	short := scenarios.Work{Time: 10 * time.Millisecond}
	leftover := shortRetention
	leftover.Topics = []scenarios.TopicLoad{{Options: unordered, Do: shortRetention.Topics[0].Do}}
	planWith := func(fault faults.Fault) faults.Plan {
		fault.Process, fault.Position, fault.Occurrence = faults.AnyProcess, cmp.Or(fault.Position, faults.Before), 1
		return faults.Plan{Faults: []faults.Fault{fault}}
	}
	return slices.Concat(Bases(), GuardedBases(), []Base{
		{Name: "more work than workers", Workload: scenarios.Workload{
			Workers: 2, DiscoveryBatch: 5, ReconcileBatch: 5,
			Topics: []scenarios.TopicLoad{
				{Name: "a", Events: 20, Do: short}, {Name: "b", Events: 20, Do: short, Options: unordered},
				{Name: "c", Events: 20, Do: scenarios.Work{Time: short.Time, FailFirst: 1}},
			},
		}},
		{Name: "history is kept", Workload: scenarios.Workload{
			HistoryRetention: engine.KeepForever, StayFor: time.Minute,
			Topics: []scenarios.TopicLoad{
				{Name: "a", Events: 2, Pause: 10 * time.Second}, {Name: "b", Options: unordered},
			},
		}},
		{Name: "old publishers", Workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, LegacyPublishers: 1, StayFor: time.Minute,
			Topics: []scenarios.TopicLoad{{Events: 5, Pause: 2 * time.Second}},
		}},
		{Name: "a claim that never arrives", Workload: scenarios.Workload{StayFor: 5 * time.Minute},
			Plan: planWith(faults.Fault{Kind: faults.LoseCall, Point: string(protocol.OrderClaim)})},
		{Name: "visible late, behind many",
			Workload: scenarios.Workload{
				Publishers: 2, DiscoveryBatch: 1, Topics: []scenarios.TopicLoad{{Events: 30, Pause: 50 * time.Millisecond}},
			},
			Plan: planWith(faults.Fault{Kind: faults.VisibilityGap, Point: string(protocol.Publish), Span: 2 * time.Second})},
		{Name: "latest, behind two",
			Workload: scenarios.Workload{
				Latest: true, JoinAt: 4 * time.Second, Topics: []scenarios.TopicLoad{{Events: 3, Pause: 3 * time.Second}},
			},
			Plan: planWith(faults.Fault{
				Kind: faults.Crash, Point: string(protocol.CursorSettle), Position: faults.After, Span: 100 * time.Millisecond,
			})},
		{Name: "leftover, unordered", Workload: leftover,
			Plan: planWith(faults.Fault{Kind: faults.Freeze, Point: string(protocol.ReconcileAttempts), Span: 4 * time.Minute})},
	})
}

// callSite approximates the source location that sends a command, by the kind of task and its
// previous command.
type callSite struct{ task, before, point string }

// LostRequests returns trials that each lose one request, by the last fault of their plan. Several
// call sites can send the command of one step, and each must handle its failure, so each gets one
// fault, in the first of the Loads that reaches it.
func LostRequests() ([]Trial, error) { return faultPerCallSite(faults.LoseCall, faults.Before) }

// LostReplies is like LostRequests, but the command is applied and its reply is lost.
func LostReplies() ([]Trial, error) { return faultPerCallSite(faults.LoseReply, faults.Unanswered) }

func faultPerCallSite(kind faults.Kind, position faults.Position) (all []Trial, err error) {
	known := map[callSite]bool{}
	for _, base := range Loads() {
		run, err := base.Case(1).Run(scenarios.Bug{})
		if err != nil {
			return nil, err
		}
		tasks, last := map[int]string{}, map[int]string{} // by task: its kind, and its previous point
		for _, event := range run.Journal.Events {
			if event.Kind == journal.TaskStarted {
				tasks[event.Task] = strings.TrimRight(event.Data.(*journal.Task).Name, "0123456789")
			}
		}
		for _, call := range search.Calls(run.Journal.Core()) {
			from := callSite{tasks[call.Task], last[call.Task], call.Point}
			if last[call.Task] = call.Point; !known[from] {
				known[from] = true
				all = append(all, Aimed(base.Name, base.Case(1), call.Fault(kind, position)))
			}
		}
		run.Journal.Recycle()
	}
	return all, nil
}
