package checkers_test

// What I1 and I13 still find in a process that restarts late, has several engines, or waits.

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestEachOfSeveralEnginesIsJudgedFromItsOwnClose(t *testing.T) {
	slow := scenarios.Workload{Replicas: 1, PublishAt: time.Minute, Topics: []scenarios.TopicLoad{{
		Events: 1, Do: scenarios.Work{Time: 5 * time.Second},
	}}}
	healthy := recorded(t, slow, scenarios.Bug{})
	start := eventsOf(t, healthy, journal.HandlerStarted)[0]
	process, before := start.Process, start.Time-time.Second
	shutdown := edited(healthy,
		event(journal.EngineOpened, process, before-time.Second, &journal.Engine{Group: "mail"}),
		event(journal.ProcessClosing, process, before, nil))
	ownEngine := &journal.Closing{Engine: 1, Tasks: []int{start.Task}}
	otherEngine := &journal.Closing{Engine: 2}

	other := edited(shutdown,
		event(journal.EngineClosing, process, before, otherEngine),
		event(journal.EngineClosed, process, start.Time+time.Second, otherEngine))
	if violations := searchtest.VerdictOf(other, "I13").Violations; len(violations) > 0 {
		t.Errorf("the Close of another engine counts: %v", violations)
	}
	violationIn(t, edited(shutdown, event(journal.EngineClosing, process, before, ownEngine)), "I13", "no new work after Close")
	early := event(journal.EngineClosed, process, start.Time+time.Second, ownEngine)
	violationIn(t, edited(shutdown, early), "I13", "wait for its handlers")
}

func TestACloseThatWaitsForALockIsTimedFromTheReply(t *testing.T) {
	kept, err := trials.ReadRegression("closes-behind-a-dead-transaction.txt")
	if err != nil {
		t.Fatal(err)
	}
	kept.Workload.CloseAt = time.Minute // while the transaction lasts
	run, err := kept.Again(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if accusesOf(run.Journal, "I13", "expected worker-1 to close promptly") {
		t.Error("a replica that waits for its write is called idle")
	}
	closes := eventsOf(t, run.Journal, journal.ProcessClosed)
	closed := closes[len(closes)-1]
	withoutCaller := func(j *journal.Journal) { // whose script goes on after this early Close
		j.Events = slices.DeleteFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.ProcessClosed && e != closed })
	}
	late := edited(run.Journal, withoutCaller, retimed(closed, closed.Time+2*time.Second))
	violationIn(t, late, "I13", "idle since "+closed.Time.String())
}

func TestARestartInTheFinalShutdownExcusesNoEarlierLoss(t *testing.T) {
	lost := mutantRun(t, "scan-skips-first")
	closing := slices.MaxFunc(eventsOf(t, lost, journal.ProcessClosing), func(a, b journal.Event) int { return a.Step - b.Step })
	restart := event(journal.ProcessStarted, closing.Process, closing.Time, &journal.Life{Number: 2, InShutdown: true})
	violationIn(t, edited(lost, restart), "I1", "to reach group")
}
