package lifecycle

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The stored protocol between operators (package operate) and replicas.
//
// A retry reopens a failed delivery and sets its RetriedAfter to the number of its last attempt.
// The number is copied to its attempts. It only grows, so it is a fencing token: a write that was
// decided before the retry, such as a failure or an expiry date, no longer matches.

const (
	// RetriedAfter is a field of deliveries and attempts. It is absent until the first retry.
	RetriedAfter = "retriedAfter"
	// SkipRequest is a field of attempts: the action of an operator who has skipped the delivery
	// while the attempt ran. It takes effect if the attempt fails or snoozes.
	SkipRequest = "skipRequest"
	// Paused is a boolean field of subscriptions.
	Paused = "paused"
	// PauseRevision counts the changes of Paused, Removing and SuccessorField, and fences them.
	PauseRevision = "pauseRevision"
	// Removing is a boolean field of subscriptions whose history is being deleted.
	Removing = "removing"
)

// keptActions is how many actions a document records.
const keptActions = 20

// Action is the record of an operator's action, as an expression of a pipeline update.
func Action(kind, by, reason string) bson.D {
	return bson.D{is("kind", kind), is("at", "$$NOW"), is("by", literal(by)), is("reason", literal(reason))}
}

// RecordAction is the field of a pipeline update that appends an action to the document.
func RecordAction(kind, by, reason string) bson.E {
	all := bson.D{is("$concatArrays", bson.A{ifNull("actions", bson.A{}), bson.A{Action(kind, by, reason)}})}
	return is("actions", bson.D{is("$slice", bson.A{all, int32(-keptActions)})})
}

// lastAction returns the time of the latest recorded action of a kind, or zero.
func lastAction(actions any, kind string) (at bson.DateTime) {
	all, _ := actions.(bson.A)
	for _, entry := range all {
		if action, _ := entry.(bson.D); document.Text(action, "kind") == kind {
			at, _ = document.Get(action, "at").(bson.DateTime)
		}
	}
	return at
}

// CounterEquals matches a counter that is absent while it is zero.
func CounterEquals(field string, value int64) bson.E {
	if value == 0 {
		return is(field, nil)
	}
	return is(field, value)
}

// NotRetriedSince matches unless an operator has retried after that attempt or a later one.
func NotRetriedSince(attempt int64) bson.E {
	return is(RetriedAfter, bson.D{is("$not", bson.D{is("$gte", attempt)})})
}

// AwaitsRetry reports whether an operator has reopened the delivery and its next attempt is
// missing. The attempts are in ascending order.
func (d Delivery) AwaitsRetry(attempts []Attempt) bool {
	return d.RetriedAfter > 0 && (len(attempts) == 0 || attempts[len(attempts)-1].Number <= d.RetriedAfter)
}

// SkipFailure is the stored error of an attempt that an operator has skipped.
func SkipFailure(by, reason string) bson.D {
	return bson.D{
		is("code", CodeSkipped), is("name", "Skipped"), is("permanent", true), is("message", "skipped by "+by+": "+reason),
	}
}

// CreateSkipped inserts the attempt after a failed one that has a SkipRequest. It has already
// ended, so no worker can claim it, and the failed attempt keeps its own error.
func (c *Commands) CreateSkipped(id string, delivery Delivery, failed Attempt) store.Command {
	insert := c.CreateRetry(id, delivery, failed, 0)
	attempt := slices.DeleteFunc(insert.Documents[0], func(field bson.E) bool { return field.Key == "status" })
	failure := SkipFailure(document.Text(failed.SkipRequest, "by"), document.Text(failed.SkipRequest, "reason"))
	insert.Documents[0] = append(attempt,
		is("status", Error), is("endedAt", failed.EndedAt), is("error", failure), is("actions", bson.A{failed.SkipRequest}))
	return insert
}

// Retry is a delivery that an operator has reopened.
type Retry struct {
	Delivery, Event, Group, Topic string
	After                         int64 // the number of its last attempt
	At                            bson.DateTime
	Key                           Key
}

// KeepAttempts removes the expiry of the earlier attempts. It must precede CreateAttempt, whose
// document tells reconciliation that nothing is left to do.
func (r Retry) KeepAttempts(history string) store.Command {
	return store.Command{
		Point: protocol.RetryKeep, Kind: store.Update, Collection: history, Multi: true,
		Filter: bson.D{is("deliveryId", r.Delivery), is("attempt", bson.D{is("$lte", r.After)}), NotRetriedSince(r.After)},
		Update: append(set(is(RetriedAfter, r.After)), unset("expiresAt")),
	}
}

// CreateAttempt inserts the next attempt, due at once. The unique index admits only one.
func (r Retry) CreateAttempt(history, id string) store.Command {
	return store.Command{
		Point: protocol.RetryAttempt, Kind: store.Insert, Collection: history,
		Documents: []bson.D{append(bson.D{
			is("_id", id), is("deliveryId", r.Delivery), is("eventId", r.Event),
			is("consumerGroup", r.Group), is("topic", r.Topic),
			is("attempt", r.After+1), isPending, is(RetriedAfter, r.After),
			is("createdAt", r.At), is("nextAttemptAt", r.At),
		}, r.Key.field()...)},
	}
}
