package enginejournal

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func TestAServicesOwnCollectionIsNotRecorded(t *testing.T) {
	r := newRecorder()
	r.recordCall(&Actor{}, wire.Frame{}, bson.D{
		{Key: "find", Value: "a.b.subscriptions"}, {Key: "comment", Value: string(protocol.SubscriptionFind)},
	})
	for _, collection := range []string{"shop.events", "a.b.events"} {
		n := notification{Operation: "insert"}
		n.Namespace.Coll = collection
		r.recordChange(&n)
	}
	if len(r.changes) != 1 || r.changes[0].write.Collection != "a.b.events" {
		t.Errorf("got %+v, want only the engine's event", r.changes)
	}
}
