package scenarios_test

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// failsForGood has one event, whose delivery fails at its first attempt.
var failsForGood = scenarios.Workload{
	LockTimeout: 10 * time.Second, CloseAt: 5 * time.Minute, Trickle: true,
	Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1, Permanent: true, Only: 1}}},
}

func runWith(t *testing.T, text string) *scenarios.Run {
	t.Helper()
	plan, err := faults.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	run, err := failsForGood.Run(plan, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

func count(j *journal.Journal, counts func(journal.Event) bool) int {
	return len(slices.DeleteFunc(slices.Clone(j.Events), func(e journal.Event) bool { return !counts(e) }))
}

func ofKind(kind journal.Kind) func(journal.Event) bool {
	return func(e journal.Event) bool { return e.Kind == kind }
}

func writeAt(point string) func(journal.Event) bool {
	return func(e journal.Event) bool { return e.Kind == journal.Wrote && e.Data.(*journal.Write).Point == point }
}

func TestEachActionCallsTheAPIAndIsNoFault(t *testing.T) {
	cases := map[faults.Kind]struct {
		span          string
		shows         func(journal.Event) bool
		times, events int
	}{
		faults.Publish:     {"", ofKind(journal.Published), 2, 2},
		faults.Subscribe:   {"", ofKind(journal.Subscribed), 2, 1},
		faults.Unsubscribe: {" span=5s", ofKind(journal.Unsubscribed), 1, 3},
		faults.Close:       {" span=1s", ofKind(journal.Subscribed), 2, 3},
		faults.TakeOver:    {"", writeAt(string(protocol.SubscriptionCreate)), 2, 3},
		faults.PauseTopic:  {" span=5s", writeAt("operator.pause"), 1, 1},
		faults.SkipEvent:   {" span=5s", writeAt("operator.skip.delivery"), 1, 1},
		faults.RetryEvents: {" span=5s", writeAt(string(protocol.RetryAttempt)), 1, 1},
	}
	for _, entry := range faults.Actions {
		c := cases[entry.Kind]
		run := runWith(t, "fault "+string(entry.Kind)+" process=worker-1 point=order.claim position=before"+c.span)
		j := run.Journal
		if times, events := count(j, c.shows), count(j, ofKind(journal.Published)); times != c.times || events != c.events {
			t.Errorf("%s shows %d times with %d events, want %d with %d", entry.Kind, times, events, c.times, c.events)
		}
		if end := j.Events[len(j.Events)-1].Time; len(run.Unstruck)+count(j, ofKind(journal.FaultStruck)) > 0 || end >= failsForGood.CloseAt {
			t.Errorf("%s counts as a fault, has not fired, or keeps the run open until %v", entry.Kind, end)
		}
		for _, violation := range properties.Violations(j) {
			t.Errorf("%s: %s", entry.Kind, violation)
		}
	}
}

func TestActionsAreShrunkLikeFaults(t *testing.T) {
	const needed = "fault unsubscribe process=worker-1 point=attempt.fail position=before occurrence=1 span=5s\n"
	run := runWith(t, "fault publish process=worker-1 point=order.claim position=after\n"+needed+
		"fault take-over process=worker-1 point=delivery.fail position=before\n")
	shrunk := scenarios.ShrinkFaults(run.Listed(), func(plan faults.Plan) bool {
		return count(runWith(t, plan.String()).Journal, ofKind(journal.Unsubscribed)) > 0
	})
	if shrunk.String() != needed {
		t.Errorf("the shrunk plan is:\n%s", shrunk)
	}
}

func TestADropOfAllNotificationsIsTriggeredByTheFirst(t *testing.T) {
	drop := faults.Fault{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}
	never := drop
	never.Occurrence = 100
	run, err := scenarios.Workload{PublishAt: time.Second}.Run(faults.Plan{Faults: []faults.Fault{drop, never}}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if want := []faults.Fault{never}; !slices.Equal(run.Unstruck, want) {
		t.Errorf("not triggered: got %v, want %v", run.Unstruck, want)
	}
}
