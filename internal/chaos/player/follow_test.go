package player

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func TestACommandOutsideTheProtocolIsNamedByItsKind(t *testing.T) {
	r, l := newRecord(&clock.Clock{}), &incarnation{process: &process{}}
	r.database = "shop"
	for text, want := range map[string]string{
		`{"find": "jobs", "$db": "shop", "comment": "the user's"}`: "find jobs",
		`{"insert": "ledger", "$db": "books"}`:                     "insert books/ledger",
		`{"commitTransaction": 1, "$db": "admin"}`:                 "commitTransaction",

		`{"findAndModify": "jobs", "$db": "shop", "update": {"$set": {"lockedAt": 1}}}`:                      "findAndModify jobs (lockedAt)",
		`{"update": "jobs", "$db": "shop", "updates": [{"u": {"$set": {"lockedAt": null, "status": "a"}}}]}`: "update jobs (-lockedAt, status)",
		`{"bulkWrite": 1, "$db": "admin", "nsInfo": [{"ns": "shop.a"}, {"ns": "shop.b.c"}],
		  "ops": [{"update": 1, "updateMods": {"$inc": {"sum": 1}}}]}`: "bulkWrite b.c (sum)",
	} {
		if got := document.Text(r.named(l, parseCommand(t, text)), "comment"); got != want {
			t.Errorf("%s: want %q, got %q", text, want, got)
		}
	}
}

func TestALeaseOnADeliveryMakesAWorkerForeign(t *testing.T) {
	r, l := newRecord(&clock.Clock{}), &incarnation{process: &process{}}
	r.named(l, parseCommand(t, `{"find": "p.subscriptions", "filter": {"consumerGroup": "g", "topic": "t"}}`))
	if r.isForeign() {
		t.Fatal("a worker that has only subscribed is foreign")
	}
	r.named(l, parseCommand(t, `{"findAndModify": "p.deliveries", "update": {"$set": {"lockToken": "t"}}}`))
	if !r.isForeign() || !r.isOfQueue("p.events") || r.isOfQueue("p.ledger") {
		t.Errorf("want a foreign queue with the protocol's collections, got %q, %q", r.foreign, r.prefixes)
	}
}

func TestRepliesCountDocumentsOfAnyWidthAndCommand(t *testing.T) {
	for text, want := range map[string]int64{
		`{"n": {"$numberDouble": "2"}}`:                   2,
		`{"nInserted": 1, "nMatched": 2, "nModified": 2}`: 3,
		`{"lastErrorObject": {"n": 1}, "value": null}`:    1,
		`{"lastErrorObject": {"n": 0}, "value": null}`:    0,
	} {
		if answer, _ := answerOf("", parseCommand(t, text)); answer.Documents != want {
			t.Errorf("%s: want %d documents, got %d", text, want, answer.Documents)
		}
	}
	if retryKey(parseCommand(t, `{"insert": "c", "txnNumber": 1}`)) == "" {
		t.Error("a write with a number of 32 bits is not retryable")
	}
}

func TestTwoUpdatesOfOneFieldHaveTwoNames(t *testing.T) {
	r, l := newRecord(&clock.Clock{}), &incarnation{process: &process{}}
	for _, c := range []struct{ update, want string }{
		{`{"$setOnInsert": {"cents": 0}}`, "update orders (cents)"},
		{`{"$inc": {"cents": 1}}`, "update orders (cents) [$inc]"},
		{`{"$setOnInsert": {"cents": 5}}`, "update orders (cents)"},
		{`{"$set": {"status": "running"}}`, "update orders (status)"},
		{`{"$set": {"status": "paid"}}`, "update orders (status) [status=paid]"},
	} {
		body := r.named(l, parseCommand(t, `{"update": "orders", "updates": [{"u": `+c.update+`}]}`))
		if got := document.Text(body, "comment"); got != c.want {
			t.Errorf("%s: want %q, got %q", c.update, c.want, got)
		}
	}
}
