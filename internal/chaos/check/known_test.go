package check

import (
	"slices"
	"testing"
)

func TestAKnownLineAcceptsOnlyItsCheckInItsWindows(t *testing.T) {
	var known Known
	for _, line := range []string{
		"I14  at update jobs (*", "lost in ledger", "doubled in orders.attempts", "doubled in POST pay.example/charges", "I9", "unchecked fencing",
	} {
		if err := known.Add(line); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ name, window, want string }{
		{"I14", "update jobs (status)", "I14 at update jobs (*"},
		{"I14", "event.read", ""},
		{"I1", "update jobs (status)", ""},
		{"lost in ledger", "event.read", "lost in ledger"},
		{"doubled in ledger", "event.read", ""},
		{"lost in ledger.cents", "event.read", "lost in ledger"},
		{"doubled in orders.attempts", "event.read", "doubled in orders.attempts"},
		{"doubled in orders.paidCents", "event.read", ""},
		{"doubled in POST pay.example/charges", "event.read", "doubled in POST pay.example/charges"},
		{"extra in POST pay.example/charges", "event.read", "doubled in POST pay.example/charges"},
		{"unchecked fencing", "", "unchecked fencing"},
		{"fencing", "heartbeat-stall", ""},
	} {
		if got := known.Accepting(c.name, c.window); got != c.want {
			t.Errorf("%s at %s: want %q, got %q", c.name, c.window, c.want, got)
		}
	}
	if got := known.Unmatched(); !slices.Equal(got, []string{"I9"}) {
		t.Errorf("want only I9 to match nothing, got %q", got)
	}
	if known.Add("ledger is doubled") == nil {
		t.Error("a line that no failure prints was accepted")
	}
}
