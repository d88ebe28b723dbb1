package main

import (
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

func wantPrinted[T any](t *testing.T, write func(io.Writer, T), value T, parts ...string) {
	t.Helper()
	var out strings.Builder
	write(&out, value)
	for _, part := range parts {
		if !strings.Contains(out.String(), part) {
			t.Errorf("%q is missing from:\n%s", part, &out)
		}
	}
}

func TestStatusNamesRetriesKeysAndTopicsWithoutAGroup(t *testing.T) {
	wantPrinted(t, printStatus, []operate.TopicStatus{
		{Scope: operate.Scope{Topic: "typo"}, Undiscovered: 2, Warnings: []string{"has no group"}},
		{Scope: operate.Scope{Group: "shop", Topic: "jobs"}, Retrying: 120, ByKey: true, HeldKeys: []string{"", "a b"}, HeldKeyCount: 17},
	}, "-\ttypo\t2\t", "Warning: typo has no group", "jobs in shop has 120 retrying deliveries",
		`has 17 keys that failed deliveries hold; the first 2 are: (no key) "a b"`)
}

func TestStatusGivesOneCauseForDeadWorkers(t *testing.T) {
	notes := notesOf(operate.TopicStatus{
		Scope: operate.Scope{Group: "shop", Topic: "jobs"}, Ordered: true, Head: "e1", Retrying: 1,
		Cause: operate.NoReplica, Stuck: "has no replica at work",
	})
	if len(notes) != 1 || notes[0] != "jobs in shop has no replica at work" {
		t.Errorf("got %q", notes)
	}
}

func TestListAndShowNameKeysAndWorkers(t *testing.T) {
	d := operate.Delivery{Scope: operate.Scope{Group: "shop", Topic: "jobs"}, State: operate.Running}
	wantPrinted(t, printPage, operate.Page{Deliveries: []operate.Delivery{d}}, "TOPIC\tSTATE", "jobs\trunning")
	d.OrderingKey = "account-7"
	wantPrinted(t, printPage, operate.Page{Deliveries: []operate.Delivery{d}}, "TOPIC\tKEY\tSTATE", "jobs\taccount-7\trunning")
	wantPrinted(t, printDetail, delivery{Detail: operate.Detail{Delivery: d, Attempts: []operate.Attempt{{Number: 1, Worker: "web-3"}}}},
		"Key\taccount-7", "\tweb-3\t")
}

func TestTheStatusQuotesAHeadsErrorOnce(t *testing.T) {
	for cause, stuck := range map[operate.Cause]string{
		operate.Failing:  `is blocked by event 1, whose attempt 9 has failed: "declined"`,
		operate.HeldHead: `is blocked by event 1, which waits to be retried or skipped: "declined"`,
	} {
		notes := notesOf(operate.TopicStatus{Stuck: stuck, Cause: cause, HeadError: &operate.Failure{Message: "declined"}})
		if got := strings.Count(strings.Join(notes, "\n"), "declined"); got != 1 {
			t.Errorf("%s: got the error %d times in %q", cause, got, notes)
		}
	}
}
