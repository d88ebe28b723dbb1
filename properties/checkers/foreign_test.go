package checkers_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// unreported makes the engines those of a service, which reports nothing but its group.
func unreported(j *journal.Journal) {
	for i, event := range j.Events {
		if opened, ok := event.Data.(*journal.Engine); ok {
			j.Events[i].Data = &journal.Engine{Group: opened.Group, LockTimeout: opened.LockTimeout}
		}
	}
}

func accusesOf(j *journal.Journal, id, text string) bool {
	for _, violation := range searchtest.VerdictOf(j, id).Violations {
		if strings.Contains(violation.What, text) {
			return true
		}
	}
	return false
}

func TestOnlyAHandlerWithAContextMustBeCancelledBeforeAReap(t *testing.T) {
	stubborn := scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 36 * time.Second, Stubborn: true}}}}
	silence := scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Before, 2*time.Minute)
	run := edited(recorded(t, stubborn, scenarios.Bug{}, silence...), without(journal.HandlerCancelled))
	violationIn(t, run, "I3", "cancelled before")
	if accusesOf(edited(run, unreported), "I3", "cancelled before") {
		t.Error("want no demand to cancel a service's handler, got one")
	}
	violationIn(t, edited(mutantRun(t, "completion-without-status"), unreported), "I3", "whose lease has ended")
}

// retryShifted moves the dates at which the second attempt was created and is due.
func retryShifted(created, due time.Duration) edit {
	shifts := map[string]time.Duration{"createdAt": created, "nextAttemptAt": due}
	return func(j *journal.Journal) {
		for i, event := range j.Events {
			write, ok := event.Data.(*journal.Write)
			if !ok || document.Integer(document.Get(write.Document, "attempt")) != 2 {
				continue
			}
			shifted := *write
			shifted.Document = slices.Clone(write.Document)
			for k, field := range shifted.Document {
				if date, ok := field.Value.(bson.DateTime); ok {
					shifted.Document[k].Value = bson.NewDateTimeFromTime(date.Time().Add(shifts[field.Key]))
				}
			}
			j.Events[i].Data = &shifted
		}
	}
}

func TestTheBackoffOfAServiceBeginsBetweenTheFailureAndTheRetrysCreation(t *testing.T) {
	const accusation = "after a backoff of 1s"
	const late = 50 * time.Millisecond
	run := recorded(t, scenarios.Workload{Topics: []scenarios.TopicLoad{{
		Name: "order.created", Events: 1, Do: scenarios.Work{FailFirst: 1},
		Options: engine.SubscribeOptions{OffsetReset: engine.Earliest, RetryDelay: time.Second},
	}}}, scenarios.Bug{})
	var failed, due time.Duration
	properties.Fold(run, func(s *properties.State, _ *journal.Event) {
		if c := s.Attempt; c != nil && c.Before == nil && c.After.Number == 2 {
			failed, due = c.After.CreatedAt, c.After.Due
		}
	})
	const shortest, longest = time.Second, 1250 * time.Millisecond // with jitter
	waits := func(wait time.Duration) edit { return retryShifted(late, failed+wait-due) }
	for _, wait := range []time.Duration{shortest, longest + late} {
		if accusesOf(edited(run, unreported, waits(wait)), "I6", accusation) {
			t.Errorf("want a retry %v after the failure to be accepted, got a violation", wait)
		}
	}
	for _, wait := range []time.Duration{shortest - time.Millisecond, longest + late + 2*time.Millisecond} {
		violationIn(t, edited(run, unreported, waits(wait)), "I6", accusation)
	}
	violationIn(t, edited(run, waits(longest+late)), "I6", accusation) // the engine's begins at the failure
}

func TestTheLeaseOfAServiceEndsWhenItsRenewalSays(t *testing.T) {
	run := recorded(t, scenarios.Workload{LockTimeout: lease, Topics: []scenarios.TopicLoad{{
		Name: "order.created", Events: 1, Do: scenarios.Work{Time: 2 * lease},
		Options: engine.SubscribeOptions{OffsetReset: engine.Earliest, Unordered: true},
	}}}, scenarios.Bug{}, faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
		Position: faults.Before, Occurrence: 2, Span: time.Second,
	})
	// Each lease now ends long before its request plus the lock timeout, as if the worker had read
	// its clock early. As for Pulse, the reply to a renewal is only a count.
	longerTimeout := func(j *journal.Journal) {
		for i, event := range j.Events {
			switch data := event.Data.(type) {
			case *journal.Engine:
				longer := *data
				longer.LockTimeout *= 2
				j.Events[i].Data = &longer
			case *journal.Answer:
				if data.Point == string(protocol.AttemptHeartbeat) {
					j.Events[i].Data = &journal.Answer{Point: data.Point, Documents: 1}
				}
			}
		}
	}
	violationIn(t, edited(run, longerTimeout), "I15", "reaps attempt 1")
	if verdict := searchtest.VerdictOf(edited(run, longerTimeout, unreported), "I15"); verdict.Checked == 0 || len(verdict.Violations) > 0 {
		t.Errorf("want the reap of an expired lease to be checked and accepted, got %+v", verdict)
	}
}
