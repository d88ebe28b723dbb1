package engine

import (
	"reflect"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
)

// TestWhatIsStoredIsRead has a value of its own in each field. Numbers have the types that Pulse
// and the database's tools give them, too.
func TestWhatIsStoredIsRead(t *testing.T) {
	at := func(n uint32) bson.Timestamp { return bson.Timestamp{T: n, I: n} }
	for _, c := range []struct{ read, want any }{
		{decodeEvent(bson.D{
			is("_id", "e"), is("topic", "t"), is("data", 1), is("headers", bson.D{is("h", "v")}), is("createdAt", bson.DateTime(2)),
			is("sequence", at(3)), is("firstSequence", at(4)), is("unsettled", true),
		}), eventDocument{ID: "e", Topic: "t", Data: 1, Headers: bson.D{is("h", "v")}, CreatedAt: 2, Sequence: at(3), First: at(4), Marked: true}},
		{decodeSubscription(bson.D{
			is("_id", "s"), is("ordered", true), is("offsetReset", "latest"), is("delivery", "at-most-once"), is("configVersion", int32(1)),
			is("historyRetentionMs", int64(2)), is("maxRetries", float64(3)), is("retryDelayMs", int32(4)), is("retryBackoffMultiplier", int32(5)),
			is("cursorSequence", at(6)), is("cursorSequenceEventId", "e6"), is("cursorCreatedAt", bson.DateTime(7)), is("cursorEventId", "e7"),
			is("movedPlace", at(8)), is("movedAt", at(9)), is("skipped", bson.A{bson.D{is("_id", "e10"), is("sequence", at(10))}}),
		}), subscriptionDocument{
			id: "s", policy: policy{version: 1, ordered: true, offsetReset: "latest", delivery: "at-most-once", maxRetries: 3, retryDelay: 4, multiplier: 5, retention: 2},
			cursor: cursor{Sequence: at(6), EventID: "e6"}, legacyCursor: cursor{CreatedAt: 7, EventID: "e7"},
			skipped: []cursor{{Sequence: at(10), EventID: "e10"}}, moved: discovery.Moved{Key: at(8), At: at(9)},
		}},
		{decodeDelivery(bson.D{
			is("_id", "d"), is("eventId", "e"), is("topic", "t"), is("status", "error"), is("createdAt", bson.DateTime(1)), is("updatedAt", bson.DateTime(2)),
			is("endedAt", bson.DateTime(3)), is("eventRestamped", at(4)), is("eventSequence", at(5)), is("eventLegacy", true), is("eventCreatedAt", bson.DateTime(6)),
		}), deliveryDocument{
			id: "d", eventID: "e", topic: "t", status: "error", createdAt: 1, updatedAt: 2, endedAt: 3, restamped: at(4), place: at(5), legacy: true, eventCreated: 6,
		}},
		{decodeAttempt(bson.D{
			is("_id", "a"), is("deliveryId", "d"), is("eventId", "e"), is("topic", "t"), is("attempt", int32(1)), is("status", "error"), is("lockToken", "l"),
			is("createdAt", bson.DateTime(2)), is("nextAttemptAt", bson.DateTime(3)), is("startedAt", bson.DateTime(4)), is("endedAt", bson.DateTime(5)),
			is("error", bson.D{is("code", "worker_lost")}),
		}), attemptDocument{
			id: "a", deliveryID: "d", eventID: "e", topic: "t", number: 1, status: "error", lockToken: "l", createdAt: 2, dueAt: 3, startedAt: 4, endedAt: 5,
			errorCode: "worker_lost", failure: bson.D{is("code", "worker_lost")},
		}},
	} {
		if !reflect.DeepEqual(c.read, c.want) {
			t.Errorf("read %+v\nwant %+v", c.read, c.want)
		}
	}
}
