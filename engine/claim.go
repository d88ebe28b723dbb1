package engine

import (
	"cmp"
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

var byDate = bson.D{is("nextAttemptAt", int32(1)), is("createdAt", int32(1))}

// claimable matches those of the attempts that are due and have no worker.
func claimable(which ...bson.E) bson.D {
	return append(which, is("status", statusPending), is("lockToken", absent), isDue)
}

// claimOldest leases the attempt of an unordered topic that was due first.
func (w *workers) claimOldest(ctx context.Context, topic *topicState, owner string) (*execution, error) {
	x := &execution{workers: w, topic: topic}
	return x.claim(ctx, owner, store.Command{
		Point: protocol.AttemptClaim, Filter: claimable(w.ofGroup, is("topic", topic.name)),
		Hint: indexClaimable, Sort: byDate,
	}, nil)
}

// leaseFields are what a claim sets. order is the ordering lease, or nil. However little is left
// of it, there is time to release what was claimed too late to start.
func (c *core) leaseFields(owner, token string, order *lease) bson.D {
	return bson.D{
		is("startedAt", "$$NOW"),
		is("lockOwner", owner),
		is("lockToken", token),
		is("lockedAt", "$$NOW"),
		is("lockedUntil", bson.D{is("$max", bson.A{c.under(order), c.briefly})}),
		is("heartbeatAt", "$$NOW"),
	}
}

var unlock = bson.D{is("$unset", bson.D{
	is("startedAt", ""), is("lockOwner", ""), is("lockToken", ""),
	is("lockedAt", ""), is("lockedUntil", ""), is("heartbeatAt", ""),
})}

// newLease gives x a token and a deadline, and returns the update that claims its attempt.
func (x *execution) newLease(owner string, fields bson.D) []bson.D {
	w := x.workers
	x.owner, x.token, x.signal = owner, w.host.NewID(), w.host.NewSignal()
	x.deadline = w.deadline(w.host.Monotonic())
	if x.order != nil {
		x.deadline = min(x.deadline, x.order.deadline)
	}
	return []bson.D{{is("$set", append(fields, w.leaseFields(owner, x.token, x.order)...))}}
}

// claim sends the command, which finds or creates an attempt, and leases it to the worker. It
// returns nil if there was none, or if it may not run. An Update is for an attempt that x already
// has.
func (x *execution) claim(ctx context.Context, owner string, command store.Command, fields bson.D) (*execution, error) {
	w := x.workers
	command.Kind, command.Collection = cmp.Or(command.Kind, store.FindAndModify), w.collections.history
	command.Pipeline = x.newLease(owner, fields)
	command.NoRetry = !command.Upsert // an upsert is never a no-op
	reply, err := w.run(ctx, command)
	tooLate := store.HasCode(err, store.CodeConversionFailure) // for the fast path
	if tooLate {
		w.report(err)
	}
	if tooLate || store.IsDuplicateKey(err) { // another process has created it, or will
		w.work.suspect()
		return nil, nil
	}
	if err != nil {
		// It may have been applied, or may be later: release it by the token, which only we know.
		w.report(w.doubts.settle(ctx, err, x.release))
		return nil, err
	}
	if reply.Document != nil {
		x.attempt = decodeAttempt(reply.Document)
	} else if reply.Matched == 0 {
		return nil, nil
	}
	w.work.rounds++
	if x.event == nil { // else the delivery was just created or prefetched
		found, err := w.readClaimed(ctx, []attemptDocument{x.attempt}, nil, reply.Time)
		if err != nil {
			x.refuse(ctx) // a database that does not answer is not the handler's failure
			return nil, err
		}
		x.delivery, x.event = found.deliveries[x.attempt.deliveryID], found.events[x.attempt.eventID]
	}
	return x.admit(ctx)
}

// admit is the last check of every claim: this process must still want the attempt, and its
// delivery must be pending. If not, it releases or closes the attempt and returns nil.
func (x *execution) admit(ctx context.Context) (*execution, error) {
	w := x.workers
	switch {
	case !w.wants(x.topic):
		x.refuse(ctx)
		return nil, nil
	case x.delivery.status != statusPending: // it has none if it is gone
		return nil, x.closeLeftover(ctx, x.delivery)
	}
	return x, nil
}

func (w *workers) wants(topic *topicState) bool {
	return topic.subscribed && !topic.subscription.paused && !w.closing
}

// claimedDocuments are keyed by ID, and looked up only.
type claimedDocuments struct {
	deliveries map[string]deliveryDocument
	events     map[string]*eventDocument
	attempts   map[string]bool
}

// readClaimed reads the deliveries and events of attempts, and which attempts match leased unless
// that is nil. The read is causally after the claim: another router could ask a deposed primary.
func (w *workers) readClaimed(ctx context.Context, attempts []attemptDocument, leased bson.D, claimed bson.Timestamp) (claimedDocuments, error) {
	pipeline := []bson.D{
		{is("$match", bson.D{among("_id", attempts, func(a attemptDocument) string { return a.deliveryID })})},
		union(w.collections.events, bson.D{among("_id", attempts, func(a attemptDocument) string { return a.eventID })}),
	}
	if leased != nil {
		pipeline = append(pipeline, union(w.collections.history, leased))
	}
	reply, err := w.run(ctx, store.Command{
		Point: protocol.EventRead, Kind: store.Aggregate, Collection: w.collections.deliveries,
		Pipeline: pipeline, After: claimed,
	})
	all := claimedDocuments{map[string]deliveryDocument{}, map[string]*eventDocument{}, map[string]bool{}}
	for _, found := range reply.Documents {
		switch id := document.Text(found, "_id"); {
		case document.Has(found, "deliveryId"):
			all.attempts[id] = true
		case document.Has(found, "eventId"):
			all.deliveries[id] = decodeDelivery(found)
		default:
			all.events[id] = new(decodeEvent(found))
		}
	}
	return all, err
}

// union is a stage that appends the matches of another collection.
func union(collection string, filter bson.D) bson.D {
	return bson.D{is("$unionWith", bson.D{is("coll", collection), is("pipeline", bson.A{bson.D{is("$match", filter)}})})}
}

// refuse releases a claimed attempt without having run it: no attempt is spent.
func (x *execution) refuse(ctx context.Context) {
	_, err := x.release(ctx)
	if err != nil {
		x.workers.doubts.add(x.release)
	}
	x.workers.report(err)
}

// release is fenced by the token, so an attempt that was reaped meanwhile stays as it is.
func (x *execution) release(ctx context.Context) (held bool, err error) {
	w, filter := x.workers, x.fence()
	if x.attempt.id == "" { // the reply to the claim was lost
		filter = append(w.pendingIn(x.topic), is("lockToken", x.token))
	}
	reply, err := w.run(ctx, store.Command{
		Point: protocol.AttemptRelease, Kind: store.Update, Collection: w.collections.history,
		Filter: filter, Update: unlock,
	})
	return reply.Matched > 0, err
}
