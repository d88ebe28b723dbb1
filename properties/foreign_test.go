package properties_test

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/sim/journal"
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
	for _, violation := range verdictOf(j, id).Violations {
		if strings.Contains(violation.What, text) {
			return true
		}
	}
	return false
}

func TestOnlyAHandlerWithAContextMustBeCancelledBeforeAReap(t *testing.T) {
	run := edited(mutantRun(t, "completion-without-status"), without(journal.HandlerCancelled))
	violationIn(t, run, "I3", "cancelled before")
	service := edited(run, unreported)
	if accusesOf(service, "I3", "cancelled before") {
		t.Error("want no demand to cancel a service's handler, got one")
	}
	violationIn(t, service, "I3", "whose lease has ended")
}
