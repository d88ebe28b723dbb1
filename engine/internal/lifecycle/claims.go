package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// There are six ways to lease an attempt. Five take an existing one, and get their filter from
// claim. CreateClaimed creates its own.
//
// A claim is sent with NoRetry or as a multi-update, which drivers do not resend. After an unknown
// outcome, the worker releases the attempt by its token.

// Claim is the lease that a worker asks for.
type Claim struct {
	Owner, Token string
	// OrderEnds is the end of the topic's ordering lease, or zero in an unordered topic.
	OrderEnds bson.DateTime
	// NoSuspect says that the process already runs a suspect attempt.
	NoSuspect bool
}

// claim leases those of the selected attempts that are claimable.
func (c *Commands) claim(claim Claim, selector ...bson.E) (filter bson.D, pipeline []bson.D) {
	return claimable(claim.NoSuspect, selector...), setStage(c.leaseFields(claim)...)
}

func claimable(noSuspect bool, selector ...bson.E) bson.D {
	if noSuspect {
		selector = append(selector, is(suspectField, absent))
	}
	return append(selector, isPending, is("lockToken", absent), isDue)
}

// leaseFields grant at least minLeaseEnd, however little is left of the ordering lease. That leaves
// time to release an attempt that was claimed too late to start. Such a lease may outlast the
// ordering lease, but no handler runs under it: the worker's deadline is the earlier of the two.
func (c *Commands) leaseFields(claim Claim) bson.D {
	return bson.D{
		is("startedAt", "$$NOW"),
		is("lockOwner", claim.Owner),
		is("lockToken", claim.Token),
		is("lockedAt", "$$NOW"),
		is("lockedUntil", bson.D{is("$max", bson.A{c.leaseEndWithin(claim.OrderEnds), c.minLeaseEnd})}),
		is("heartbeatAt", "$$NOW"),
	}
}

// leaseEndWithin keeps an attempt's lease from outlasting the ordering lease. The next holder of
// that lease must find no live attempt in the topic, even if another event is first by then.
func (c *Commands) leaseEndWithin(orderEnds bson.DateTime) bson.D {
	if orderEnds == 0 {
		return c.leaseEnd
	}
	return bson.D{is("$min", bson.A{c.leaseEnd, orderEnds})}
}

var byDueDate = Ascending("nextAttemptAt", "createdAt")

// ClaimOldest leases the attempt of an unordered topic that was due first, and returns it.
func (c *Commands) ClaimOldest(topic string, claim Claim) store.Command {
	filter, pipeline := c.claim(claim, c.ofGroup, is("topic", topic))
	return store.Command{
		Point: protocol.AttemptClaim, Kind: store.FindAndModify, Collection: c.History,
		Filter: filter, Pipeline: pipeline, Sort: byDueDate, Hint: IndexClaimable, NoRetry: true,
	}
}

// ClaimBatch leases candidates under one token. The reply only counts them.
func (c *Commands) ClaimBatch(candidates []Attempt, claim Claim) store.Command {
	filter, pipeline := c.claim(claim, among("_id", candidates, attemptID))
	return store.Command{
		Point: protocol.AttemptClaim, Kind: store.Update, Collection: c.History,
		Filter: filter, Pipeline: pipeline, Multi: true, Hint: indexID,
	}
}

// ClaimHead leases the attempt of an ordered topic's oldest pending delivery, and returns it.
func (c *Commands) ClaimHead(head Delivery, claim Claim) store.Command {
	filter, pipeline := c.claim(claim, is("deliveryId", head.ID))
	return store.Command{
		Point: protocol.OrderClaim, Kind: store.FindAndModify, Collection: c.History,
		Filter: filter, Pipeline: pipeline, Sort: byDueDate, Hint: IndexAttempts, NoRetry: true,
	}
}

// ClaimPrefetched leases an attempt that the worker has already read. Multi spares the server the
// bookkeeping of a retryable write.
func (c *Commands) ClaimPrefetched(attempt Attempt, claim Claim) store.Command {
	filter, pipeline := c.claim(claim, is("_id", attempt.ID))
	return store.Command{
		Point: protocol.OrderClaim, Kind: store.Update, Collection: c.History,
		Filter: filter, Pipeline: pipeline, Multi: true, Hint: indexID,
	}
}

// HandOff records a success and then claims the next attempt, in one ordered command. The caller
// must hold the finished attempt's lease until at least the deadline. That attempt cannot be reaped
// before then, so a delayed command cannot claim the next one after it has failed.
func (c *Commands) HandOff(finished Held, next Attempt, claim Claim, deadline bson.DateTime) store.Command {
	filter, pipeline := c.claim(claim, is("_id", next.ID), is("$and", bson.A{bson.D{is("$expr", before(deadline))}}))
	return store.Command{
		Point: protocol.OrderHandoff, Kind: store.Update, Collection: c.History, Hint: indexID,
		Statements: []store.Statement{
			{Filter: finished.fence(), Pipeline: succeeded, Multi: true},
			{Filter: filter, Pipeline: pipeline, Multi: true},
		},
	}
}

// CreateClaimed is the fast path's claim: it creates a delivery's first attempt, already leased,
// and returns it. The unique index refuses it if another process has repaired the delivery.
//
// The worker does not read the delivery again. If it was paused, the delivery may have been
// repaired, handled and removed meanwhile. So the write fails from FastPathDeadline on.
func (c *Commands) CreateClaimed(id string, delivery Delivery, stamp bson.Timestamp, claim Claim) store.Command {
	fields := bson.D{is("createdAt", ValueBefore("$$NOW", FastPathDeadline(stamp))), is("nextAttemptAt", "$$NOW")}
	for _, field := range c.attemptFields(delivery, 1) {
		fields = append(fields, is(field.Key, literal(field.Value)))
	}
	return store.Command{
		Point: protocol.AttemptClaim, Kind: store.FindAndModify, Collection: c.History,
		Filter: bson.D{is("_id", id)}, Pipeline: setStage(append(fields, c.leaseFields(claim)...)...), Upsert: true,
	}
}

// FastPathDeadline is the latest time at which the fast path may create an event's delivery and
// first attempt. No history expires earlier, so until then a missing document was never created.
func FastPathDeadline(stamp bson.Timestamp) bson.DateTime {
	return bson.DateTime(stamp.T+discovery.Window) * 1000
}
