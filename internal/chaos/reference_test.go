package chaos

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/core/state"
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
	want := newReference([]player.Data{shop(1, 2, "paid", 20), shop(2, 2, "paid", 20), shop(3, 2, "paid", 20)}, nil, &player.Life{})
	for _, c := range []struct {
		data       player.Data
		check      string
		isComplete bool
	}{
		{shop(9, 2, "paid", 20), sameData, true},
		{shop(9, 3, "paid", 20), "doubled in ledger", true},
		{shop(9, 2, "paid", 30), "doubled in accounts.balance", true},
		{shop(9, 1, "paid", 20), "lost in ledger", false},
		{shop(9, 2, "paid", 10), "lost in accounts.balance", false},
		{shop(9, 2, "open", 20), "undone in orders.status", false},
	} {
		checks := dataChecks(want.compare(c.data))
		if len(checks) != 1 || checks[0].Name != c.check || want.isComplete(c.data) != c.isComplete {
			t.Errorf("want %s, complete: %v; got %+v, %v", c.check, c.isComplete, checks, want.isComplete(c.data))
		}
	}
}

func TestACollectionThatDiffersWithoutFaultsIsListedAsUnchecked(t *testing.T) {
	want := newReference([]player.Data{shop(1, 2, "paid", 20), shop(2, 3, "paid", 20), shop(3, 2, "paid", 20)}, nil, &player.Life{})
	checks := dataChecks(want.compare(shop(9, 5, "open", 20)))
	unchecked, _ := want.unchecked()
	if len(checks) != 1 || checks[0].Name != "undone in orders.status" || !slices.Contains(unchecked, "ledger") {
		t.Errorf("want only the order to differ, and the ledger unchecked; got %+v, %q", checks, unchecked)
	}
}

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
		{window: "attempt.succeed", fault: "crash", failed: failed("", "doubled in ledger", dataStatement)},
		{window: "find ledger", fault: "crash", unreached: "it was not sent"},
		{window: "insert ledger", fault: "crash", failed: failed("", "doubled in ledger", dataStatement)},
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

func TestACollectionThatIsAlsoTheQueueIsComparedByField(t *testing.T) {
	order := func(fields string) player.Data {
		record := state.New(state.Document, "orders")
		record.Set("", `{"_id": 1, "customer": "ada", "currency": "eur", "city": "bern", `+fields+`}`)
		var data player.Data
		data.Records = []state.Record{record}
		return data
	}
	life := &player.Life{Collection: "orders", Queue: []string{"orders"}, Results: map[string]bool{
		"orders.status": true, "orders.paidCents": true, "orders.mails": true,
	}}
	plain := order(`"status": "paid", "attempts": 1, "paidCents": 100, "mails": 1`)
	want := newReference([]player.Data{plain, plain, plain}, nil, life)
	want.learnCounters(order(`"status": "paid", "attempts": 2, "paidCents": 100, "mails": 1`))
	for fields, names := range map[string][]string{
		`"status": "paid", "attempts": 7, "paidCents": 100, "mails": 1, "error": "down"`: {sameData},
		`"status": "paid", "attempts": 2, "paidCents": 200, "mails": 2`:                  {"doubled in orders.mails", "doubled in orders.paidCents"},
		`"status": "open", "attempts": 2, "paidCents": 100, "mails": 1`:                  {"undone in orders.status"},
	} {
		var got []string
		for _, check := range dataChecks(want.compare(order(fields))) {
			got = append(got, check.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, names) {
			t.Errorf("%s: want %q, got %q", fields, names, got)
		}
	}
}
