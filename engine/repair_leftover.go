package engine

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A leftover is an attempt that nobody will ever need: its delivery has ended, or retention has
// removed it. One comes to be when a process that repairs a delivery is paused between reading and
// writing, for so long that meanwhile the delivery was finished, and forgotten. It can do no harm,
// since a worker looks at the delivery before it starts a handler; but in an ordered topic no
// worker would ever look at it, and it would stay for ever.

// sweep ends the leftovers among the attempts that have been due for longer than a lock timeout,
// the next few in each pass. One that was claimed, by a worker that died before it could look at
// the delivery, is a leftover too when its lease is over.
func (r *repair) sweep(ctx context.Context) error {
	overdue, err := r.overdueAttempts(ctx)
	if len(overdue) == 0 {
		return err
	}
	ids := list(overdue, func(attempt attemptDocument) string { return attempt.deliveryID })
	reply, err := r.run(ctx, store.Command{
		Point: protocol.LeftoverDeliveries, Kind: store.Find, Collection: r.collections.deliveries,
		Filter: bson.D{is("_id", bson.D{is("$in", ids)})},
	})
	if err != nil {
		return err
	}
	deliveries := map[string]deliveryDocument{} // looked up by key, never iterated
	for _, delivery := range decodeDeliveries(reply.Documents) {
		deliveries[delivery.id] = delivery
	}
	var failures []error
	for _, attempt := range overdue {
		if delivery := deliveries[attempt.deliveryID]; delivery.status != statusPending {
			failures = append(failures, r.endLeftover(ctx, attempt, delivery))
		}
	}
	return errors.Join(failures...)
}

func (r *repair) overdueAttempts(ctx context.Context) ([]attemptDocument, error) {
	reply, err := r.run(ctx, store.Command{
		Point: protocol.LeftoverScan, Kind: store.Find, Collection: r.collections.history,
		Filter: bson.D{
			r.ofGroup,
			r.subscriptions.ofTopics,
			is("status", statusPending),
			is("_id", bson.D{is("$gt", r.sweptTo)}),
			is("$expr", bson.D{is("$and", bson.A{isOver.Value, bson.D{is("$lte", bson.A{"$nextAttemptAt", r.aLeaseAgo})}})}),
		},
		Sort:  byID,
		Limit: int64(r.options.ReconcileBatch),
	})
	if err != nil {
		return nil, err
	}
	attempts := decodeAttempts(reply.Documents)
	r.sweptTo = ""
	if len(attempts) == r.options.ReconcileBatch {
		r.sweptTo = attempts[len(attempts)-1].id
	}
	return attempts, nil
}

// endLeftover leaves the attempt to a worker that has claimed it meanwhile: that one will find the
// same.
func (r *repair) endLeftover(ctx context.Context, attempt attemptDocument, delivery deliveryDocument) error {
	reply, err := r.run(ctx, store.Command{
		Point: protocol.LeftoverEnd, Kind: store.FindAndModify, Collection: r.collections.history,
		Filter:   bson.D{is("_id", attempt.id), is("status", statusPending), isOver},
		Pipeline: completion(statusError, leftoverFailure(delivery.status)),
	})
	if reply.Document == nil {
		return err
	}
	return r.retention.expireLeftover(ctx, decodeAttempt(reply.Document), delivery)
}

// leftoverFailure says why the attempt was ended; the status is that of its delivery, empty if
// there is none.
func leftoverFailure(delivery string) *failure {
	if delivery == "" {
		return &failure{code: CodeDeliveryMissing, name: "Leftover", message: "the delivery was removed by retention"}
	}
	return &failure{code: CodeAlreadyTerminal, name: "Leftover", message: "the delivery had ended as " + delivery}
}
