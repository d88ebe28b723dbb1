package invariant

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func TestErrorsAreClassifiedByCodeInEveryRecordedForm(t *testing.T) {
	for recorded, want := range map[string]int{
		"(ConversionFailure) Failed to parse number":                         241,
		"(241) Failed to parse number":                                       241,
		"delivery.create: (Location241) Failed to parse number":              241,
		"(48) Collection already exists":                                     48,
		"(251) Transaction 3 has been aborted":                               251,
		"write exception: write errors: [E11000 duplicate key error":         11000,
		"(BadValue) cannot store 'E11000 duplicate key' or '(241) anything'": 0,
		"connection(localhost:27017[-3]) incomplete read":                    0,
	} {
		if got := serverCode(recorded); got != want {
			t.Errorf("%q has code %d, want %d", recorded, got, want)
		}
	}
}

// A real server rejects a late delivery with a code that has no name.
func TestAnExpectedReplyOfARealServerNeedsNoReport(t *testing.T) {
	for reply, want := range map[string]int{
		"(241) Failed to parse number 'too late to materialize' in $convert": 0,
		"(91) The server is in quiesce mode":                                 1,
	} {
		j := &journal.Journal{Processes: []string{"worker"}}
		for i, event := range []journal.Event{
			{Kind: journal.RunStarted, Data: &journal.Start{Slack: time.Second}},
			{Kind: journal.Answered, Data: &journal.Reply{Point: string(protocol.DeliveryCreate), Error: reply}},
			{Kind: journal.ProcessClosing, Data: &journal.Pause{}},
			{Kind: journal.ProcessClosed, Data: &journal.Problem{}},
		} {
			event.Step, event.Time, event.Process, event.Task = i, time.Duration(i)*time.Minute, 1, 7
			j.Append(event)
		}
		if got := check(j, []Property{errorReporting}, true)[0].Violations; len(got) != want {
			t.Errorf("%s: got %v, want %d violations", reply, got, want)
		}
	}
}
