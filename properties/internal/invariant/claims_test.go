package invariant

import (
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Event orders that real servers produce, each paired with a similar one that is a bug.
func TestClaimChecksTolerateRealEventOrders(t *testing.T) {
	type events = []journal.Event
	newEvent := func(kind journal.Kind, data journal.Data) journal.Event {
		return journal.Event{Kind: kind, Process: 1, Task: 7, Data: data}
	}
	write := func(point store.Point, id, token string, due bson.DateTime) journal.Event {
		return newEvent(journal.Wrote, &journal.Write{
			Point: string(point), Collection: "x.history", Key: id, Document: bson.D{
				{Key: "status", Value: "pending"}, {Key: "lockToken", Value: token},
				{Key: "nextAttemptAt", Value: due}, {Key: "lockedUntil", Value: bson.DateTime(90_000)},
			},
		})
	}
	var (
		opened  = newEvent(journal.EngineOpened, &journal.Engine{LockTimeout: time.Minute})
		claimed = write(protocol.AttemptClaim, "new", "a", 2)
		older   = write(protocol.AttemptRetry, "old", "", 1)
		reaped  = write(protocol.Reap, "new", "a", 2)
		failing = newEvent(journal.Called, &journal.Question{Point: string(protocol.AttemptFail), Key: "new", Token: "a"})
		die     = newEvent(journal.ProcessDied, &journal.End{})
		restart = newEvent(journal.ProcessStarted, &journal.Life{Number: 2})
		closing = newEvent(journal.ProcessClosing, nil)
	)
	overtaken := func(times int) events { return append(events{older}, slices.Repeat(events{claimed}, times)...) }
	for _, c := range []struct {
		name       string
		property   Property
		events     events
		violations int
	}{
		{"older attempt starves", fairness, overtaken(maxAttemptOvertakes + 1), 1},
		{"older attempt loses races", fairness, overtaken(maxAttemptOvertakes), 0},
		{"kept", leaseRelease, events{claimed, reaped}, 1},
		{"its failure was not recorded", leaseRelease, events{claimed, failing, reaped}, 0},
		{"lands after a kill", leaseRelease, events{die, claimed, restart, opened, reaped}, 0},
		{"lands after a restart", leaseRelease, events{die, restart, opened, claimed, reaped}, 0},
		{"lands after Close", leaseRelease, events{closing, claimed, reaped}, 0},
	} {
		j := &journal.Journal{Processes: []string{"worker"}}
		for i, event := range append(events{
			newEvent(journal.RunStarted, &journal.Start{Slack: time.Second}),
			newEvent(journal.ProcessStarted, &journal.Life{Number: 1}),
			newEvent(journal.TaskStarted, &journal.Task{}),
			opened, write(protocol.AttemptRetry, "new", "", 2),
		}, c.events...) {
			event.Step, event.Time = i, time.Duration(i)*3*time.Second
			j.Append(event)
		}
		if got := check(j, []Property{c.property}, true)[0].Violations; len(got) != c.violations {
			t.Errorf("%s: got %v, want %d violations", c.name, got, c.violations)
		}
	}
}
