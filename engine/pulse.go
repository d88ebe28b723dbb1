package engine

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// placeForeign gives deliveries that a Pulse replica has made their places in an ordered topic.
// Pulse does not write them down, and the database sorts what has none first: such events would
// overtake others that were published before them. Those whose events are gone stay without.
//
// To materialize an event again adds what its delivery lacks, and changes nothing else.
func (d *discoverer) placeForeign(ctx context.Context, topic *topicState, head deliveryDocument) error {
	reply, err := d.run(ctx, store.Command{
		Point: protocol.OrderHead, Kind: store.Find, Collection: d.collections.deliveries,
		Filter: append(d.pendingIn(topic), is("eventSequence", absent)),
		Sort:   inOrder,
		Limit:  int64(d.options.DiscoveryBatch),
	})
	if len(reply.Documents) == 0 {
		return err
	}
	ids := list(decodeDeliveries(reply.Documents), func(delivery deliveryDocument) string { return delivery.eventID })
	if !slices.Contains(ids, any(head.eventID)) { // newer ones can have pushed it off the page
		ids = append(ids, head.eventID)
	}
	events, err := d.findEvents(ctx, protocol.DiscoveryFetch, &topic.feed, ofEvents, 0, bson.D{is("_id", bson.D{is("$in", ids)})})
	if len(events) == 0 { // retention has removed them
		return err
	}
	const never = bson.DateTime(0) // is a delivery created that is gone by now
	_, err = d.createDeliveries(ctx, events, "$$NOW", never)
	return err
}

// pendingIn matches the group's deliveries of the topic that have not ended, or its attempts.
func (c *core) pendingIn(topic *topicState) bson.D {
	return bson.D{
		c.ofGroup,
		is("topic", topic.name),
		is("status", statusPending),
	}
}
