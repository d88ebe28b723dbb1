package chaos

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/reports"
)

func TestAKnownLineAcceptsOnlyItsCheckInItsWindows(t *testing.T) {
	var known Known
	for _, line := range []string{"I14  at update jobs (*", "lost in ledger", "doubled in orders.attempts", "doubled in POST pay.example/charges", "I9"} {
		if err := known.Add(line); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		check        reports.Check
		window, want string
	}{
		{reports.Check{ID: "I14"}, "update jobs (status)", "I14 at update jobs (*"},
		{reports.Check{ID: "I14"}, "event.read", ""},
		{reports.Check{ID: "I1"}, "update jobs (status)", ""},
		{reports.Check{Name: "lost in ledger"}, "event.read", "lost in ledger"},
		{reports.Check{Name: "doubled in ledger"}, "event.read", ""},
		{reports.Check{Name: "lost in ledger.cents"}, "event.read", "lost in ledger"},
		{reports.Check{Name: "doubled in orders.attempts"}, "event.read", "doubled in orders.attempts"},
		{reports.Check{Name: "doubled in orders.paidCents"}, "event.read", ""},
		{reports.Check{Name: "doubled in POST pay.example/charges"}, "event.read", "doubled in POST pay.example/charges"},
	} {
		if got := known.accepting(&c.check, c.window); got != c.want {
			t.Errorf("%s at %s: want %q, got %q", c.check.Title(), c.window, c.want, got)
		}
	}
	if got := known.unmatched(); !slices.Equal(got, []string{"I9"}) {
		t.Errorf("want only I9 to match nothing, got %q", got)
	}
	if known.Add("ledger is doubled") == nil {
		t.Error("a line that no failure prints was accepted")
	}
}

func TestEachWindowOfTheSingleFaultsHasItsOwnResult(t *testing.T) {
	failed := func(id, name, statement string) []reports.Check {
		return []reports.Check{{ID: id, Name: name, Statement: statement, Violations: []reports.Violation{{What: "harm"}}}}
	}
	table := &Table{}
	table.Service.Workers = []string{"worker"}
	s := &singles{table: table, runs: []singleRun{
		{window: "a backlog", failed: failed("I9", "", "")},
		{window: "event.read", fault: "crash", failed: failed("I9", "", "")},
		{window: "event.read", fault: "refusal", failed: failed("I14", "", "")},
		{window: "attempt.succeed", fault: "refusal", failed: failed("I14", "", "")},
		{window: "attempt.succeed", fault: "crash", failed: failed("", "doubled in ledger", check.DataStatement)},
		{window: "find ledger", fault: "crash", unreached: "it was not sent"},
		{window: "insert ledger", fault: "crash", failed: failed("", "doubled in ledger", check.DataStatement)},
	}}
	var got []string
	for _, row := range s.rows() {
		got = append(got, fmt.Sprint(row.Result.Name, ": ", row.Result.Failed, " ", row.Result.Status()))
	}
	want := []string{
		"a backlog: 1 violated", "event.read: 2 violated", "attempt.succeed: 2 violated", "find ledger: 0 skipped", "insert ledger: 1 violated",
	}
	if !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}
