package engine

import (
	"context"
	"log/slog"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/control"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A replica's side of an operator's retry and pause. A skip needs none: it is a permanent failure.

// awaitsRetry reports whether an operator has reopened the delivery and its next attempt is
// missing. The attempts are in ascending order.
func (d deliveryDocument) awaitsRetry(attempts []attemptDocument) bool {
	return d.retriedAfter > 0 &&
		(len(attempts) == 0 || attempts[len(attempts)-1].number <= d.retriedAfter)
}

// retryToken is the field that new attempts inherit, if there is one.
func (d deliveryDocument) retryToken() bson.D {
	if d.retriedAfter == 0 {
		return nil
	}
	return bson.D{is(control.RetriedAfter, d.retriedAfter)}
}

// unlessRetried fences a write to the delivery or its attempts against a retry since it was read.
func (d deliveryDocument) unlessRetried(write store.Statement) store.Statement {
	write.Filter = append(write.Filter, control.NotRetriedSince(d.retriedAfter+1))
	return write
}

// completeRetry does what is left of a retry whose operator may have died.
func (r *repair) completeRetry(ctx context.Context, d deliveryDocument) (created bool, err error) {
	retry := control.Retry{
		Delivery: d.id, Event: d.eventID, Group: r.options.ConsumerGroup, Topic: d.topic,
		After: d.retriedAfter, At: d.updatedAt,
	}
	if _, err := r.run(ctx, retry.KeepAttempts(r.collections.history)); err != nil {
		return false, err
	}
	_, err = r.run(ctx, retry.CreateAttempt(r.collections.history, r.host.NewID()))
	r.work.suspect()
	if store.IsDuplicateKey(err) {
		return false, nil
	}
	return err == nil, err
}

// unionPaused is the last stage of a poll. It appends the group's paused subscriptions.
func (c *coordinator) unionPaused() bson.D {
	return bson.D{is("$unionWith", bson.D{
		is("coll", c.collections.subscriptions),
		is("pipeline", bson.A{bson.D{is("$match", bson.D{c.ofGroup, is(control.Paused, true)})}}),
	})}
}

// takePaused applies what unionPaused found, and returns the rest of the poll's result.
func (c *coordinator) takePaused(topics []*topicState, found []bson.D) []bson.D {
	rest := len(found)
	for rest > 0 && document.Has(found[rest-1], control.Paused) {
		rest--
	}
	for _, topic := range topics {
		paused := slices.ContainsFunc(found[rest:], func(subscription bson.D) bool {
			return document.Text(subscription, "topic") == topic.name
		})
		if paused == topic.subscription.paused {
			continue
		}
		topic.subscription.paused = paused
		message := "fencepost: topic paused by an operator"
		if !paused {
			message = "fencepost: topic resumed"
			c.work.suspect()
		}
		c.log(slog.LevelInfo, message, slog.String("topic", topic.name))
	}
	return found[:rest]
}
