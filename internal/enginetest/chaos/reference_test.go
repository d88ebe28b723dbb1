package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// shop returns the data of a run: lines of a ledger with new IDs and times, and an order.
func shop(run, lines int, status string, balance int) player.Data {
	var data player.Data
	data.Start = time.Date(2026, 1, 1, 0, 0, run, 0, time.UTC)
	data.Lasted = time.Minute
	add := func(collection, format string, values ...any) {
		record := state.New(state.Document, collection)
		record.Set("", fmt.Sprintf(format, values...))
		data.Records = append(data.Records, record)
	}
	for range lines {
		add("ledger", `{"_id": {"$oid": %q}, "at": {"$date": %q}, "kind": "charge"}`, bson.NewObjectID().Hex(), data.Start.Format(time.RFC3339))
	}
	add("orders", `{"_id": 1, "status": %q}`, status)
	add("accounts", `{"_id": 1, "balance": %d}`, balance)
	return data
}

func TestEachHarmIsNamedWithItsCollection(t *testing.T) {
	want := newReference([]player.Data{shop(1, 2, "paid", 20), shop(2, 2, "paid", 20), shop(3, 2, "paid", 20)}, nil)
	for _, c := range []struct {
		data       player.Data
		check      string
		isComplete bool
	}{
		{shop(9, 2, "paid", 20), sameData, true},
		{shop(9, 3, "paid", 20), "doubled in ledger", true},
		{shop(9, 2, "paid", 30), "doubled in accounts", true},
		{shop(9, 1, "paid", 20), "lost in ledger", false},
		{shop(9, 2, "paid", 10), "lost in accounts", false},
		{shop(9, 2, "open", 20), "undone in orders", false},
	} {
		checks := want.checks(c.data)
		if len(checks) != 1 || checks[0].Name != c.check || want.isComplete(c.data) != c.isComplete {
			t.Errorf("want %s, complete: %v; got %+v, %v", c.check, c.isComplete, checks, want.isComplete(c.data))
		}
	}
}

func TestACollectionThatDiffersWithoutFaultsIsListedAsUnchecked(t *testing.T) {
	want := newReference([]player.Data{shop(1, 2, "paid", 20), shop(2, 3, "paid", 20), shop(3, 2, "paid", 20)}, nil)
	checks := want.checks(shop(9, 5, "open", 20))
	if len(checks) != 1 || checks[0].Name != "undone in orders" || !slices.Contains(want.unchecked(), "ledger") {
		t.Errorf("want only the order to differ, and the ledger unchecked; got %+v, %q", checks, want.unchecked())
	}
}

func TestAKnownLineAcceptsOnlyItsCheckInItsWindows(t *testing.T) {
	var known Known
	for _, line := range []string{"I14  at update jobs (*", "lost in ledger", "I9"} {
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

func TestEachCauseOfTheSingleFaultsHasItsOwnResult(t *testing.T) {
	failed := func(id, name, statement string) []reports.Check {
		return []reports.Check{{ID: id, Name: name, Statement: statement, Violations: []reports.Violation{{What: "harm"}}}}
	}
	s := &singles{table: &Table{}, runs: []singleRun{
		{window: "a backlog", failed: failed("I9", "", "")},
		{window: "event.read", fault: "crash", failed: failed("I9", "", "")},
		{window: "event.read", fault: "refusal", failed: failed("I14", "", "")},
		{window: "attempt.succeed", fault: "refusal", failed: failed("I14", "", "")},
		{window: "attempt.succeed", fault: "crash", failed: failed("", "doubled in ledger", dataStatement)},
		{window: "insert ledger", fault: "crash", failed: failed("", "doubled in ledger", dataStatement)},
	}}
	var got []string
	for _, cause := range s.causes() {
		got = append(got, fmt.Sprint(cause.Result.Name, ": ", cause.Result.Failed))
	}
	if want := []string{"I9: 2", "I14 at event.read: 1", "I14 at attempt.succeed: 1", "doubled in ledger: 2"}; !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}
