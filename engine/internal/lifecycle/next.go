package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// NextAttempts finds, for each topic, the attempt that a worker would claim next: that of the head
// in an ordered topic, and the unclaimed one that is due first in an unordered topic. It reads a
// few documents for each topic, however many wait. The result also serves DecodeChecked.
func (c *Commands) NextAttempts(ordered, unordered []string) store.Command {
	first := func(as, from, local, foreign string, filter, order, fields bson.D) bson.D {
		return lookup(as, from, local, foreign, match(filter...), bson.D{is("$sort", order)}, limitOne, bson.D{is("$project", fields)})
	}
	of := func(topics []string) bson.D { return match(c.ofGroup, in("topic", topics)) }
	state := Ascending("status", "lockToken", "nextAttemptAt")
	return store.Command{
		Point: protocol.ReconcileDue, Kind: store.Aggregate, Collection: c.Subscriptions,
		Pipeline: []bson.D{
			of(ordered),
			first("head", c.Deliveries, "topic", "topic", bson.D{c.ofGroup, isPending}, byOrderKey, Ascending("eventSequence")),
			first("next", c.History, "head._id", "deliveryId", bson.D{isPending}, bson.D{is("attempt", int32(-1))}, state),
			union(c.Subscriptions, of(unordered),
				first("next", c.History, "topic", "topic", bson.D{c.ofGroup, isPending, is("lockToken", absent)}, byDueDate, state)),
			{is("$project", append(Ascending("topic", "head", "next", repairedUntilField), withNow))},
		},
	}
}

// DecodeIdleTopics returns the topics of NextAttempts in which a worker would find nothing to do.
// A head that lacks its attempt or its order key needs a worker, which repairs it.
func DecodeIdleTopics(found []bson.D) map[string]bool {
	idle := map[string]bool{}
	for _, topic := range found {
		head, next := DecodeDelivery(firstJoined(topic, "head")), DecodeAttempt(firstJoined(topic, "next"))
		isDue := next.ID != "" && next.LockToken == "" && next.DueAt <= DecodeNow(topic)
		needsRepair := head.ID != "" && (next.ID == "" || head.OrderKey.IsZero())
		if !isDue && !needsRepair {
			idle[document.Text(topic, "topic")] = true
		}
	}
	return idle
}
