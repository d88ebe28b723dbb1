package check

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

func referenceOf(q *queue.Description, all ...history.Data) *Reference {
	var runs []*history.Run
	for _, data := range all {
		runs = append(runs, &history.Run{Data: data})
	}
	return NewReference(runs, nil, q, &history.Names{})
}

// shop returns the data of a run: lines of a ledger with new IDs and times, and an order.
func shop(run, lines int, status string, balance int) history.Data {
	var data history.Data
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
	want := referenceOf(&queue.Description{}, shop(1, 2, "paid", 20), shop(2, 2, "paid", 20), shop(3, 2, "paid", 20))
	for _, c := range []struct {
		data       history.Data
		check      string
		IsComplete bool
	}{
		{shop(9, 2, "paid", 20), sameData, true},
		{shop(9, 3, "paid", 20), "doubled in ledger", true},
		{shop(9, 2, "paid", 30), "doubled in accounts.balance", true},
		{shop(9, 1, "paid", 20), "lost in ledger", false},
		{shop(9, 2, "paid", 10), "lost in accounts.balance", false},
		{shop(9, 2, "open", 20), "undone in orders.status", false},
	} {
		checks := dataChecks(want.compare(c.data))
		if len(checks) != 1 || checks[0].Name != c.check || want.IsComplete(c.data) != c.IsComplete {
			t.Errorf("want %s, complete: %v; got %+v, %v", c.check, c.IsComplete, checks, want.IsComplete(c.data))
		}
	}
}

func TestACollectionThatDiffersWithoutFaultsIsListedAsUnchecked(t *testing.T) {
	want := referenceOf(&queue.Description{}, shop(1, 2, "paid", 20), shop(2, 3, "paid", 20), shop(3, 2, "paid", 20))
	checks := dataChecks(want.compare(shop(9, 5, "open", 20)))
	unchecked, _ := want.Unchecked()
	if len(checks) != 1 || checks[0].Name != "undone in orders.status" || !slices.Contains(unchecked, "ledger") {
		t.Errorf("want only the order to differ, and the ledger unchecked; got %+v, %q", checks, unchecked)
	}
}

func TestACollectionThatIsAlsoTheQueueIsComparedByField(t *testing.T) {
	order := func(fields string) history.Data {
		record := state.New(state.Document, "orders")
		record.Set("", `{"_id": 1, "customer": "ada", "currency": "eur", "city": "bern", `+fields+`}`)
		var data history.Data
		data.Records = []state.Record{record}
		return data
	}
	q := &queue.Description{Jobs: "orders", Collections: []string{"orders"}, Results: map[string]bool{
		"orders.status": true, "orders.paidCents": true, "orders.mails": true,
	}}
	plain := order(`"status": "paid", "attempts": 1, "paidCents": 100, "mails": 1`)
	want := referenceOf(q, plain, plain, plain)
	want.LearnCounters(order(`"status": "paid", "attempts": 2, "paidCents": 100, "mails": 1`))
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

func TestALockMayBeLeftBehindOnceAControlHasTakenItOver(t *testing.T) {
	withLock := func(collection, status string) history.Data {
		data := shop(9, 2, status, 20)
		lock := state.New(state.Document, collection)
		lock.Set("", `{"_id": 1, "owner": "ada"}`)
		data.Records = append(data.Records, lock)
		return data
	}
	// A worker takes a lock with its claim, and a hold only later.
	q := &queue.Description{
		Jobs: "locks", Collections: []string{"holds", "locks", "orders"}, Locks: []string{"holds", "locks"}, HeldLocks: []string{"locks"},
		Results: map[string]bool{"orders.status": true},
	}
	for _, c := range []struct {
		control, run history.Data
		want         string
	}{
		{shop(8, 2, "paid", 20), withLock("locks", "paid"), sameData},
		{shop(8, 2, "paid", 20), withLock("locks", "open"), "undone in orders.status"},
		{shop(8, 2, "paid", 20), withLock("holds", "paid"), "undone in holds"},
		{withLock("locks", "open"), withLock("locks", "paid"), "undone in locks"},
	} {
		want := referenceOf(q, shop(1, 2, "paid", 20), shop(2, 2, "paid", 20), shop(3, 2, "paid", 20))
		want.LearnCounters(c.control)
		if checks := dataChecks(want.compare(c.run)); len(checks) != 1 || checks[0].Name != c.want {
			t.Errorf("want %s, got %+v", c.want, checks)
		}
	}
}

// documents returns the data of one collection, whose documents have new IDs.
func documents(collection string, fields ...string) (data history.Data) {
	for _, each := range fields {
		record := state.New(state.Document, collection)
		record.Set("", fmt.Sprintf(`{"_id": {"$oid": %q}, "seller": "ada", "done": true, %s}`, bson.NewObjectID().Hex(), each))
		data.Records = append(data.Records, record)
	}
	return data
}

func namesOf(harms []harm) (names []string) {
	for _, check := range dataChecks(harms) {
		names = append(names, check.Name)
	}
	return names
}

func TestACopyOfTheQueuesNotesIsNoHarm(t *testing.T) {
	const plain = `"tries": 1, "mails": 1`
	for _, c := range []struct{ source, correction, fields, want string }{
		{"log", "lease=1s", `"tries": 5, "mails": 1`, sameData},
		{"log", "lease=1s", `"tries": 2, "mails": 2`, "doubled in log.mails"},
		{"log", "handler=insert mails", `"tries": 2, "mails": 1`, "doubled in log.tries"},
		{"log", "bookkeeping=log.error", plain + `, "error": "down"`, sameData},
		{"log", "lease=1s", plain + `, "error": "down"`, "changed in log.error"},
		{"archive", "lease=1s", plain + `, "error": "down"`, sameData},
		{"archive", "lease=1s", `"tries": 2, "mails": 2`, "doubled in archive.mails"},
	} {
		q := &queue.Description{Jobs: "jobs", Collections: []string{"jobs"}, Archives: []string{"archive"}}
		if err := q.Given.Add(c.correction); err != nil {
			t.Fatal(err)
		}
		want := referenceOf(q, documents(c.source, plain), documents(c.source, plain), documents(c.source, plain))
		want.LearnCounters(documents(c.source, `"tries": 2, "mails": 1`))
		if got := namesOf(want.compare(documents(c.source, c.fields))); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestARetriedJobIsNotTakenForItsDoubledChild(t *testing.T) {
	const parent, child = `"kind": "settle", "cents": 5000, "attempts": `, `"kind": "payout", "cents": 4500, "attempts": 1`
	q := &queue.Description{Jobs: "jobs", Collections: []string{"jobs"}, FollowUps: []string{"jobs"}}
	plain := func() history.Data { return documents("jobs", parent+"1", child) }
	harms := referenceOf(q, plain(), plain(), plain()).compare(documents("jobs", parent+"2", child, child))
	if got := namesOf(harms); !slices.Equal(got, []string{"doubled in jobs"}) {
		t.Errorf("got %q", got)
	}
}
