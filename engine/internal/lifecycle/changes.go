package lifecycle

import (
	"cmp"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A change is a write that another must follow: an attempt has ended, or a delivery was created,
// retried or given up. A crash leaves a partial state only right after a change, and each change
// stores its date. So repair reads the changes in the order of their dates, and a subscription
// stores how far that has come.

// repairedUntilField is the date up to which a subscription's changes have been checked.
const repairedUntilField = "repairedUntil"

// Change names the delivery that a change was about.
type Change struct {
	Delivery Delivery // with only its ID, Topic and Key
	At       bson.DateTime
}

// Changes finds the changes of some topics after one date and up to another, oldest first. A limit
// of zero sets none.
func (c *Commands) Changes(topics []string, after, until bson.DateTime, limit int) store.Command {
	first := func(date string) []bson.D {
		stages := []bson.D{{is("$sort", Ascending(date))}}
		if limit > 0 {
			stages = append(stages, bson.D{is("$limit", int64(limit))})
		}
		return stages
	}
	dated := func(date string, filter ...bson.E) []bson.D {
		filter = append(filter, c.ofGroup, in("topic", topics), is(date, bson.D{is("$gt", after), is("$lte", until)}))
		fields := append(Ascending("deliveryId", "topic", OrderingKey), is("at", "$"+date))
		return append(append([]bson.D{match(filter...)}, first(date)...), bson.D{is("$project", fields)})
	}
	// A failure that is kept has an expiry, and no write follows it.
	pipeline := dated("updatedAt", in("status", []string{Pending, Error}), is("expiresAt", absent))
	pipeline = append(pipeline, union(c.History, dated("endedAt")...))
	return store.Command{
		Point: protocol.ReconcileChanges, Kind: store.Aggregate, Collection: c.Deliveries, Hint: IndexEnded,
		Pipeline: append(pipeline, first("at")...),
	}
}

// StillQueued finds the deliveries of some topics that an operator has skipped or dismissed after a
// date, and that are still in the queues of their keys.
func (c *Commands) StillQueued(topics []string, after bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.ReconcileChanges, Kind: store.Find, Collection: c.Deliveries, Hint: IndexEnded,
		Filter: bson.D{
			c.ofGroup, in("topic", topics), is("status", Error), is("expiresAt", absent),
			is("updatedAt", bson.D{is("$gt", after)}), is(QueuedKey, present),
		},
		Projection: Ascending("topic", OrderingKey),
	}
}

// DecodeChanges decodes the result of Changes.
func DecodeChanges(found []bson.D) []Change {
	return Map(found, func(stored bson.D) Change {
		change := Change{Delivery: DecodeDelivery(stored)}
		change.Delivery.ID = cmp.Or(document.Text(stored, "deliveryId"), change.Delivery.ID)
		change.At, _ = document.Get(stored, "at").(bson.DateTime)
		return change
	})
}

// Checked is how far the changes of some topics have been checked.
type Checked struct {
	Now   bson.DateTime
	Until map[string]bson.DateTime // by topic; zero if no replica has stored a date
}

// DecodeChecked reads the dates from the result of NextAttempts.
func DecodeChecked(found []bson.D) Checked {
	checked := Checked{Until: make(map[string]bson.DateTime, len(found))}
	for _, stored := range found {
		checked.Until[document.Text(stored, "topic")], _ = document.Get(stored, repairedUntilField).(bson.DateTime)
		checked.Now = DecodeNow(stored)
	}
	return checked
}

// RecordRepairs stores how far the changes of the topics have been checked. It needs no fence: a
// late write only makes a replica check some changes again.
func (c *Commands) RecordRepairs(topics []string, until bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.ReconcileMark, Kind: store.Update, Collection: c.Subscriptions, Multi: true,
		Filter: bson.D{c.ofGroup, in("topic", topics)}, Update: set(is(repairedUntilField, until)),
	}
}
