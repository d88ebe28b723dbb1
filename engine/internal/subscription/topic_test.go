package subscription

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

func TestSkippedEventsStayUntilBothCursorsHavePassed(t *testing.T) {
	type position = lifecycle.Position
	stamped, legacy := position{Sequence: bson.Timestamp{T: 10}, EventID: "a"}, position{CreatedAt: 10, EventID: "b"}
	for _, c := range []struct {
		otherCursor, moveTo position
		dropped             bool
	}{
		{position{}, stamped, false}, {position{}, legacy, false}, {legacy, stamped, true}, {stamped, legacy, true},
		{legacy, position{Sequence: bson.Timestamp{T: 9}}, false}, {stamped, position{CreatedAt: 9}, false},
	} {
		topic := NewTopic("orders")
		topic.Skip([]position{stamped, legacy})
		topic.FeedOf(c.otherCursor).Cursor = c.otherCursor
		if got := topic.CursorMove(topic.FeedOf(c.moveTo), c.moveTo).DropSkipped; got != c.dropped {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// An incompatible policy can be stored after the subscription was deleted.
func TestTopicLearnsOnlyNewerCompatiblePolicies(t *testing.T) {
	const atLeastOnce = "at-least-once"
	for stored, want := range map[lifecycle.Policy]bool{
		{Version: 2, Ordered: true, Delivery: atLeastOnce}:                true,
		{Version: 1, Ordered: true, Delivery: atLeastOnce, MaxRetries: 1}: false,
		{Version: 2, Delivery: atLeastOnce}:                               false,
		{Version: 2, Ordered: true, Delivery: lifecycle.AtMostOnce}:       false,
	} {
		topic := &Topic{Policy: lifecycle.Policy{Version: 1, Ordered: true, Delivery: atLeastOnce}}
		if topic.Learn(stored); (topic.Policy == stored) != want {
			t.Errorf("after %v it has %v", stored, topic.Policy)
		}
	}
}
