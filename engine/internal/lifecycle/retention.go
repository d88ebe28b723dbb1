package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Ending a delivery writes no expiry. A process deletes it, with its attempts, once that is safe:
// see maintenance.Retention. A document with an expiresAt is left to the TTL index.

// PastRetention finds a page of deliveries that were finished by the cutoff, other than the given
// ones. Each has the database's clock, for DecodeNow.
func (c *Commands) PastRetention(topics Topics, cutoff bson.DateTime, except []string, limit int) store.Command {
	filter := bson.D{
		c.ofGroup, topics.filter, hasEnded, is("expiresAt", absent), is("updatedAt", bson.D{is("$not", bson.D{is("$gt", cutoff)})}),
	}
	if len(except) > 0 {
		filter = append(filter, is("_id", bson.D{is("$nin", array(except))}))
	}
	return store.Command{
		Point: protocol.ReconcileUndated, Kind: store.Find, Collection: c.Deliveries,
		Filter: filter, Projection: retentionFields, Hint: IndexEnded, Limit: int64(limit),
	}
}

var retentionFields = append(Ascending("topic", "eventId", "status", "updatedAt", "endedAt", "error.code", DismissedAt, RetriedAfter,
	"eventSequence", "eventRestamped", "eventLegacy", "eventCreatedAt"), withNow)

// withNow is the field of a projection that returns the database's clock.
var withNow = is("now", "$$NOW")

// DecodeNow reads the database's clock from a document of a query that has asked for it.
func DecodeNow(found bson.D) bson.DateTime {
	now, _ := document.Get(found, withNow.Key).(bson.DateTime)
	return now
}

// EventsOfFinished finds the current stamps of the deliveries' events.
func (c *Commands) EventsOfFinished(deliveries []Delivery, asOf bson.Timestamp) store.Command {
	return store.Command{
		Point: protocol.RetentionEvents, Kind: store.Find, Collection: c.Events, After: asOf,
		Filter:     bson.D{among("_id", deliveries, func(d Delivery) string { return d.EventID })},
		Projection: Ascending("sequence", "unsettled"),
	}
}

// DeleteAttempts deletes the ended attempts of deliveries that have the same RetriedAfter.
func (c *Commands) DeleteAttempts(alike []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Delete, Collection: c.History, Multi: true,
		Filter: bson.D{among("deliveryId", alike, deliveryID), hasEnded, NotRetriedSince(alike[0].RetriedAfter + 1)},
	}
}

// DeleteDeliveries must follow DeleteAttempts, because attempts are found by their deliveries.
func (c *Commands) DeleteDeliveries(alike []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Delete, Collection: c.Deliveries, Multi: true,
		Filter: bson.D{among("_id", alike, deliveryID), is("expiresAt", absent), NotRetriedSince(alike[0].RetriedAfter + 1)},
	}
}

// reviewAtField is when a collector is next to look for old history of the subscription.
const reviewAtField = "historyReviewAt"

// isDueForReview matches subscriptions that store a retention, from a review interval after their
// creation. So it leaves alone those that only Pulse serves. now is an estimate of the database's
// clock.
func isDueForReview(now bson.DateTime) bson.D {
	positive := bson.D{is("$gt", int64(0))}
	return bson.D{
		is("$or", bson.A{bson.D{is("historyRetentionMs", positive)}, bson.D{is(replicaRetentionField, positive)}}),
		is("createdAt", bson.D{is("$lte", After(now, -protocol.HistoryReview))}), reached(reviewAtField),
	}
}

// TakeReview sets the next review of a subscription's history, unless another process has just done
// so, and returns the subscription.
func (c *Commands) TakeReview(subscription string) store.Command {
	return store.Command{
		Point: protocol.RetentionReview, Kind: store.FindAndModify, Collection: c.Subscriptions,
		Filter:   bson.D{is("_id", subscription), reached(reviewAtField)},
		Pipeline: setStage(is(reviewAtField, nowPlus(protocol.HistoryReview))),
	}
}

// ExpireLeftover gives a TTL to the ended attempts of a delivery, one of which has ended after it.
// The delivery may be gone before retention finds that one.
func (c *Commands) ExpireLeftover(delivery Delivery, at bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: c.History, Multi: true,
		Filter: bson.D{is("deliveryId", delivery.ID), hasEnded, NotRetriedSince(delivery.RetriedAfter + 1)},
		Update: set(is("expiresAt", at)),
	}
}

// Never is the expiry of a failed delivery. It is a date because a replica of Pulse gives an expiry
// to an ended delivery that has none, and one with ExpireUnfinished deletes it.
const Never bson.DateTime = protocol.Never

// DismissedAt is the field in which an operator gives up on a failed delivery. It is part of the
// error, which a retry removes.
const DismissedAt = "error.dismissedAt"

// IsNotKept matches the deliveries whose expiry is not Never.
var IsNotKept = is("expiresAt", bson.D{is("$not", bson.D{is("$gte", Never)})})

// IsNotGivenUp matches the deliveries that no operator has skipped or dismissed.
var IsNotGivenUp = bson.D{is("error.code", bson.D{is("$ne", CodeSkipped)}), is(DismissedAt, absent)}

// IsFailed matches the deliveries for which Delivery.Failed holds.
var IsFailed = append(bson.D{is("status", Error)}, IsNotGivenUp...)

// KeepFailedAttempts removes the expiry that the attempts of failed deliveries share with them.
func (c *Commands) KeepFailedAttempts(failed []Delivery) store.Command {
	keep := func(d Delivery) store.Statement {
		return store.Statement{
			Filter: bson.D{is("deliveryId", d.ID), is("expiresAt", d.ExpiresAt)}, Update: bson.D{unset("expiresAt")}, Multi: true,
		}
	}
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: c.History,
		Statements: Map(failed, keep), Unordered: true, Hint: IndexAttempts,
	}
}

// KeepFailures protects deliveries that have failed in a replica which does not keep
// them. It must follow KeepFailedAttempts, because the collector finds only the deliveries.
func (c *Commands) KeepFailures(failed []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Update, Collection: c.Deliveries, Multi: true, Hint: indexID,
		Filter: append(bson.D{among("_id", failed, deliveryID)}, IsFailed...), Update: set(is("expiresAt", Never)),
	}
}
