package lifecycle

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Every field has a distinct value, so swapped fields fail the test. Numbers come in each BSON type
// that the legacy Pulse library or the database's tools write.
func TestDecodersReadEveryField(t *testing.T) {
	at := func(n uint32) bson.Timestamp { return bson.Timestamp{T: n, I: n} }
	date := func(n int64) bson.DateTime { return bson.DateTime(n) }
	for _, c := range []struct{ got, want any }{
		{DecodeEvent(bson.D{
			is("_id", "e"), is("topic", "t"), is("data", 1), is("encoding", "client"), is("headers", bson.D{is("h", "v")}),
			is("createdAt", date(2)), is("sequence", at(3)), is("firstSequence", at(4)), is("unsettled", true),
			is("delayedAt", date(5)), is("delayMs", int64(1)),
		}), Event{
			ID: "e", Topic: "t", Data: 1, Encoding: "client", Headers: bson.D{is("h", "v")},
			CreatedAt: 2, Sequence: at(3), First: at(4), Marked: true, NotBefore: 6,
		}},
		{DecodeEvent(bson.D{is("createdAt", date(2))}), Event{CreatedAt: 2}},
		{Map([]any{int32(1), int64(2), 3.5, "4"}, Number), []float64{1, 2, 3.5, 0}},
		{DecodeSubscription(bson.D{
			is("_id", "s"), is("ordered", true), is("offsetReset", "latest"), is("delivery", "at-most-once"),
			is("configVersion", int32(1)), is("historyRetentionMs", int64(2)), is("maxRetries", float64(3)),
			is("retryDelayMs", int32(4)), is("retryBackoffMultiplier", int32(5)), is("paused", true),
			is("cursorSequence", at(6)), is("cursorSequenceEventId", "e6"), is("cursorCreatedAt", date(7)), is("cursorEventId", "e7"),
			is("movedPlace", at(8)), is("movedAt", at(9)), is("skipped", bson.A{bson.D{is("_id", "e10"), is("sequence", at(10))}}),
			is("maxRetryDelayMs", int32(11)), is("maxRetryDelayVersion", int64(1)), is("pauseRevision", int32(12)), is("removing", true),
		}), Subscription{
			ID: "s", Paused: true, PauseRevision: 12, Removing: true, Policy: Policy{
				Version: 1, Ordered: true, OffsetReset: "latest", Delivery: "at-most-once",
				MaxRetries: 3, RetryDelay: 4, Multiplier: 5, Retention: 2, MaxDelay: 11,
			},
			Cursor: Position{Sequence: at(6), EventID: "e6"}, LegacyCursor: Position{CreatedAt: 7, EventID: "e7"},
			Skipped: []Position{{Sequence: at(10), EventID: "e10"}}, Moved: discovery.Moved{Key: at(8), At: at(9)},
		}},
		{DecodeDelivery(bson.D{
			is("_id", "d"), is("eventId", "e"), is("topic", "t"), is("status", "error"),
			is("createdAt", date(1)), is("updatedAt", date(2)), is("endedAt", date(3)),
			is("eventRestamped", at(4)), is("eventSequence", at(5)), is("eventLegacy", true), is("eventCreatedAt", date(6)),
			is("retriedAfter", int32(7)), is("notBefore", date(8)),
		}), Delivery{
			ID: "d", EventID: "e", Topic: "t", Status: "error", CreatedAt: 1, UpdatedAt: 2, EndedAt: 3,
			Restamped: at(4), OrderKey: at(5), Legacy: true, EventCreatedAt: 6, RetriedAfter: 7, NotBefore: 8,
		}},
		{DecodeAttempt(bson.D{
			is("_id", "a"), is("deliveryId", "d"), is("eventId", "e"), is("topic", "t"), is("attempt", int32(1)),
			is("status", "error"), is("lockToken", "l"), is("createdAt", date(2)), is("nextAttemptAt", date(3)),
			is("startedAt", date(4)), is("endedAt", date(5)), is("error", bson.D{is("code", "worker_lost")}),
			is("retriedAfter", int32(6)),
		}), Attempt{
			ID: "a", DeliveryID: "d", EventID: "e", Topic: "t", Number: 1, Status: "error", LockToken: "l", RetriedAfter: 6,
			CreatedAt: 2, DueAt: 3, StartedAt: 4, EndedAt: 5, ErrorCode: "worker_lost", Error: bson.D{is("code", "worker_lost")},
		}},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("got  %+v\nwant %+v", c.got, c.want)
		}
	}
}

func TestTruncateKeepsValidUTF8(t *testing.T) {
	for text, want := range map[string]string{"12345": "12345", "123456": "12…", "1é3456": "1…", "\xff": "\uFFFD"} {
		if got := truncate(text, 5); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestBackoffIsExponentialJitteredAndCapped(t *testing.T) {
	for _, c := range []struct {
		policy            Policy
		attempt           int64
		shortest, longest time.Duration
	}{
		{Policy{RetryDelay: 1, Multiplier: 1}, 9, time.Millisecond, time.Millisecond},
		{Policy{RetryDelay: 1000, Multiplier: 2}, 3, 4 * time.Second, 5 * time.Second},
		{Policy{RetryDelay: 1000, Multiplier: 2, MaxDelay: 10_000}, 9, 8 * time.Second, 10 * time.Second},
		{Policy{RetryDelay: 1, Multiplier: 1e300}, 3, 48 * time.Minute, time.Hour},
		{Policy{RetryDelay: 0, Multiplier: 1e300}, 3, 0, 0},
	} {
		var waits []time.Duration
		for n := range 200 {
			waits = append(waits, c.policy.InForce().backoff(Attempt{ID: fmt.Sprint("attempt-", n), Number: c.attempt}))
		}
		shortest, longest := slices.Min(waits), slices.Max(waits)
		if shortest < c.shortest || longest > c.longest || longest-shortest < (c.longest-c.shortest)/2 {
			t.Errorf("%+v: the waits are from %v to %v", c, shortest, longest)
		}
	}
}

func TestWhatEndsADeliveryWithoutARetry(t *testing.T) {
	for _, c := range []struct {
		policy Policy
		failed Attempt
	}{
		{Policy{MaxRetries: 1, Delivery: AtMostOnce}, Attempt{Number: 1}},
		{Policy{MaxRetries: 1}, Attempt{Number: 1, ErrorCode: CodeEventExpired}},
		{Policy{MaxRetries: 1}, Attempt{Number: 1, Error: bson.D{is("permanent", true)}}},
		{Policy{MaxRetries: 1}, Attempt{Number: 2}},
	} {
		if delay, retry := c.policy.RetryAfter(c.failed); retry || delay != 0 {
			t.Errorf("%+v: a retry after %v", c, delay)
		}
	}
}

func TestALongErrorKeepsItsStartAndItsCause(t *testing.T) {
	message := document.Text(Failure{Message: "charging: " + strings.Repeat("é", 5000) + ": timeout"}.document(), "message")
	if len(message) > maxMessage || !utf8.ValidString(message) || !strings.HasPrefix(message, "charging") ||
		!strings.Contains(message, "…") || !strings.HasSuffix(message, ": timeout") {
		t.Errorf("%d bytes: %q", len(message), message)
	}
}
