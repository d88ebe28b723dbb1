package mongocmd

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func parseCommand(t *testing.T, text string) (body bson.D) {
	t.Helper()
	if err := bson.UnmarshalExtJSON([]byte(text), false, &body); err != nil {
		t.Fatal(err)
	}
	return body
}

func TestACommandIsNamedByItsKind(t *testing.T) {
	var names Names
	for text, want := range map[string]string{
		`{"find": "jobs", "$db": "shop", "comment": "the user's"}`: "find jobs",
		`{"insert": "ledger", "$db": "books"}`:                     "insert books/ledger",

		`{"findandmodify": "jobs", "$db": "shop", "update": {"$set": {"lockedAt": 1}}}`:                      "findAndModify jobs (lockedAt)",
		`{"update": "jobs", "$db": "shop", "updates": [{"u": {"$set": {"lockedAt": null, "status": "a"}}}]}`: "update jobs (-lockedAt, status)",
		`{"update": "jobs", "$db": "shop", "updates": [{"u": {"status": "a", "body": {"order": 1}}}]}`:       "update jobs",
		`{"bulkWrite": 1, "$db": "admin", "nsInfo": [{"ns": "shop.a"}, {"ns": "shop.b.c"}],
		  "ops": [{"update": 1, "updateMods": {"$inc": {"sum": 1}}}]}`: "bulkWrite b.c (sum)",
	} {
		command := Parse(parseCommand(t, text))
		if got := names.Of(command, command.Source("shop")); got != want {
			t.Errorf("%s: want %q, got %q", text, want, got)
		}
	}
}

func TestEachKindOfWriteNamesItsDocument(t *testing.T) {
	for _, text := range []string{
		`{"insert": "locks", "documents": [{"_id": "a"}]}`,
		`{"update": "locks", "updates": [{"q": {"_id": "a"}, "u": {"owner": 1}}]}`,
		`{"delete": "locks", "deletes": [{"q": {"_id": "a"}, "limit": 1}]}`,
		`{"findAndModify": "locks", "query": {"_id": "a"}, "remove": true}`,
		`{"bulkWrite": 1, "nsInfo": [{"ns": "shop.locks"}], "ops": [{"delete": 0, "filter": {"_id": "a"}}]}`,
	} {
		if id := Parse(parseCommand(t, text)).Step("", "locks").ID; id != "a" {
			t.Errorf("%s: got %q", text, id)
		}
	}
}

func TestOpeningAChangeStreamIsNoCommandOnData(t *testing.T) {
	for text, want := range map[string]bool{
		`{"aggregate": "jobs", "pipeline": [{"$changeStream": {}}]}`: false,
		`{"aggregate": "jobs", "pipeline": [{"$match": {}}]}`:        true,
		`{"distinct": "jobs"}`:      true,
		`{"createIndexes": "jobs"}`: false,
	} {
		if got := Parse(parseCommand(t, text)).IsData(); got != want {
			t.Errorf("%s: want %v, got %v", text, want, got)
		}
	}
}

func TestRepliesCountDocumentsOfAnyWidthAndCommand(t *testing.T) {
	for text, want := range map[string]int64{
		`{"n": {"$numberDouble": "2"}}`:                   2,
		`{"nInserted": 1, "nMatched": 2, "nModified": 2}`: 3,
		`{"lastErrorObject": {"n": 1}, "value": null}`:    1,
		`{"lastErrorObject": {"n": 0}, "value": null}`:    0,
	} {
		if answer := ParseReply(parseCommand(t, text)); answer.Documents != want {
			t.Errorf("%s: want %d documents, got %d", text, want, answer.Documents)
		}
	}
	if Parse(parseCommand(t, `{"insert": "c", "txnNumber": 1}`)).RetryKey() == "" {
		t.Error("a write with a number of 32 bits is not retryable")
	}
}

func TestTwoUpdatesOfOneFieldHaveTwoNames(t *testing.T) {
	var names Names
	for _, c := range []struct{ update, want string }{
		{`{"$setOnInsert": {"cents": 0}}`, "update orders (cents)"},
		{`{"$inc": {"cents": 1}}`, "update orders (cents) [$inc]"},
		{`{"$setOnInsert": {"cents": 5}}`, "update orders (cents)"},
		{`{"$set": {"status": "running"}}`, "update orders (status)"},
		{`{"$set": {"status": "paid"}}`, "update orders (status) [status=paid]"},
	} {
		command := Parse(parseCommand(t, `{"update": "orders", "updates": [{"u": `+c.update+`}]}`))
		if got := names.Of(command, "orders"); got != c.want {
			t.Errorf("%s: want %q, got %q", c.update, c.want, got)
		}
	}
}

func TestParseReadsAnUpdate(t *testing.T) {
	update := bson.D{{Key: "update", Value: "x.history"}, {Key: "comment", Value: "attempt.release"}, {Key: "updates", Value: bson.A{
		bson.D{
			{Key: "q", Value: bson.D{{Key: "lockToken", Value: "t"}}},
			{Key: "u", Value: bson.A{bson.D{{Key: "$set", Value: bson.D{{Key: "a", Value: 1}}}}}},
		},
	}}}
	c := Parse(update)
	if c.Point != protocol.AttemptRelease || c.Collection != "x.history" ||
		document.Text(c.Filter, "lockToken") != "t" || len(c.Pipeline) != 1 {
		t.Errorf("%+v", c)
	}
}

func TestACommandWithManyFieldsIsNamedByThoseThatMatter(t *testing.T) {
	var names Names
	save := func(set bson.D) string {
		set = append(set, bson.D{{Key: "a", Value: 1}, {Key: "b", Value: 1}, {Key: "c", Value: 1}, {Key: "runAt", Value: bson.DateTime(1)}}...)
		update := bson.D{{Key: "$set", Value: set}, {Key: "$inc", Value: bson.D{{Key: "tries", Value: 1}}}}
		return names.Of(Parse(bson.D{{Key: "findAndModify", Value: "jobs"}, {Key: "update", Value: update}}), "jobs")
	}
	running := bson.E{Key: "state", Value: "running"}
	first, second := save(bson.D{running}), save(bson.D{running, {Key: "note", Value: 1}})
	if want := "findAndModify jobs (runAt, state, tries, ...)"; first != want || second != want+" [note]" {
		t.Errorf("got %q and %q", first, second)
	}
}
