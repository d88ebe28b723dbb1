package properties

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/journal"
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
				{Key: "nextAttemptAt", Value: due},
			},
		})
	}
	failed := func(point store.Point) journal.Event {
		reply := &journal.Reply{Point: string(point), Error: "connection pool was cleared"}
		return journal.Event{Kind: journal.Answered, Process: 1, Data: reply}
	}
	closing := func(timeout time.Duration) journal.Event {
		return newEvent(journal.ProcessClosing, &journal.Pause{Span: timeout})
	}
	var (
		request = newEvent(journal.Called, &journal.Question{Point: string(protocol.AttemptClaim), Token: "a"})
		next    = newEvent(journal.Called, &journal.Question{Point: string(protocol.AttemptClaim), Token: "b"})
		release = newEvent(journal.Issued, &journal.Command{Point: string(protocol.AttemptRelease)})
		claimed = write(protocol.AttemptClaim, "new", "a", 2)
		older   = write(protocol.AttemptRetry, "old", "", 1)
		die     = newEvent(journal.ProcessDied, &journal.End{})
		restart = newEvent(journal.ProcessStarted, &journal.Life{Number: 2})
		closed  = newEvent(journal.ProcessClosed, &journal.Problem{})
	)
	for _, c := range []struct {
		name       string
		property   Property
		events     events
		violations int
	}{
		{"older attempt skipped", fairness, events{older, request, claimed}, 1},
		{"older attempt stored meanwhile", fairness, events{request, older, claimed}, 0},
		{"kept", leaseRelease, events{request, claimed, next}, 1},
		{"kept at close", leaseRelease, events{request, claimed, closed}, 1},
		{"lands after a kill", leaseRelease, events{request, die, claimed, restart, closed}, 0},
		{"lands after a restart", leaseRelease, events{request, die, restart, claimed, closed}, 0},
		{"overtaken by its release", leaseRelease, events{request, release, claimed, next}, 0},
		{"release not sent", leaseRelease, events{request, claimed, failed(protocol.AttemptRelease), next}, 0},
		{"another not sent", leaseRelease, events{request, claimed, failed(protocol.OrderRelease), next}, 1},
		{"no time to release", leaseRelease, events{request, claimed, closing(time.Millisecond), next}, 0},
		{"time to release", leaseRelease, events{request, claimed, closing(time.Minute), next}, 1},
	} {
		j := &journal.Journal{Processes: []string{"worker"}}
		for i, event := range append(events{
			newEvent(journal.RunStarted, &journal.Start{Slack: time.Second}),
			newEvent(journal.ProcessStarted, &journal.Life{Number: 1}),
			newEvent(journal.TaskStarted, &journal.Task{}),
			write(protocol.AttemptRetry, "new", "", 2),
		}, c.events...) {
			event.Step, event.Time = i, time.Duration(i)*time.Millisecond
			j.Append(event)
		}
		if got := check(j, []Property{c.property})[0].Violations; len(got) != c.violations {
			t.Errorf("%s: got %v, want %d violations", c.name, got, c.violations)
		}
	}
}
