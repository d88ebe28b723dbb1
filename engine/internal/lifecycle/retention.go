package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Expiry is when TTL indexes remove an ended delivery and its attempts.
type Expiry struct {
	Delivery     string
	RetriedAfter int64 // as read from the delivery
	At           bson.DateTime
}

// expire builds one statement per group of deliveries with equal values. field is the document
// field that holds the delivery ID.
func expire(expiries []Expiry, field string, condition bson.E) (statements []store.Statement) {
	for _, alike := range GroupBy(expiries, func(e Expiry) [2]int64 { return [2]int64{int64(e.At), e.RetriedAfter} }) {
		ids := among(field, alike, func(e Expiry) string { return e.Delivery })
		statements = append(statements, store.Statement{
			Filter: bson.D{ids, condition, NotRetriedSince(alike[0].RetriedAfter + 1)},
			Update: set(is("expiresAt", alike[0].At)), Multi: true,
		})
	}
	return statements
}

// ExpireAttempts sets the expiry of the deliveries' ended attempts.
func (c *Commands) ExpireAttempts(expiries []Expiry) store.Command {
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: c.History,
		Statements: expire(expiries, "deliveryId", hasEnded), Unordered: true, Hint: IndexAttempts,
	}
}

// ExpireLeftover is ExpireAttempts for an attempt that ended after its delivery.
func (c *Commands) ExpireLeftover(expiry Expiry) store.Command {
	return store.Command{
		Point: protocol.RetentionAttempts, Kind: store.Update, Collection: c.History,
		Statements: expire([]Expiry{expiry}, "deliveryId", hasEnded),
	}
}

// ExpireDeliveries sets the deliveries' expiry. It must follow ExpireAttempts, because recovery
// only revisits deliveries that have no expiry.
func (c *Commands) ExpireDeliveries(expiries []Expiry) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Update, Collection: c.Deliveries,
		Statements: expire(expiries, "_id", is("expiresAt", absent)), Unordered: true, Hint: indexID,
	}
}

// Never is the expiry of a failed delivery. It is a date because every replica, also one of Pulse,
// gives an expiry to an ended delivery that has none.
const Never bson.DateTime = protocol.Never

// DismissedAt is the field in which an operator gives up on a failed delivery. It is part of the
// error, which a retry removes.
const DismissedAt = "error.dismissedAt"

// IsFailed matches the deliveries for which Delivery.Failed holds.
var IsFailed = bson.D{is("status", Error), is("error.code", bson.D{is("$ne", CodeSkipped)}), is(DismissedAt, absent)}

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

// KeepFailures takes the expiry from deliveries that have failed in a replica which does not keep
// them. It must follow KeepFailedAttempts, because the collector finds only the deliveries.
func (c *Commands) KeepFailures(failed []Delivery) store.Command {
	return store.Command{
		Point: protocol.RetentionDelivery, Kind: store.Update, Collection: c.Deliveries, Multi: true, Hint: indexID,
		Filter: append(bson.D{among("_id", failed, deliveryID)}, IsFailed...), Update: set(is("expiresAt", Never)),
	}
}
