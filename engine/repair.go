package engine

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/attribute"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// repair completes what crashes left half-done.
type repair struct {
	*core
	work          *work
	subscriptions *subscriptions
	retention     *retention
	deliveries    *deliveries

	scanFrom string // event id after which the next recovery pass goes on
	// an id from when this round of passes began: what is behind it can wait for the next round
	scanTo  string
	sweptTo string // attempt id after which the next pass over overdue attempts goes on
	// deliveries that the last look and this one have left to those who were about to end them
	left, leaving []string
	joinLast      bson.D // a stage that adds their last few attempts to deliveries
}

// reconcile completes deliveries that a crash left half-written. The five states and their repairs:
//
//	delivery without its first attempt     → create attempt 1
//	attempt succeeded, delivery pending    → end the delivery
//	attempt failed, nothing follows        → create exactly the next attempt, or end the delivery
//	delivery ended, no retention dates     → set them
//	discovery stopped before its cursor    → discovery itself: materializing again changes nothing
//
// It begins with those that this process has left torn, and those that were found already. It tells
// what it has seen, so that an idle process need not look for anything else.
func (r *repair) reconcile(ctx context.Context, pending []deliveryDocument) (seen survey, err error) {
	seen, err = r.repairTorn(ctx)
	for batch := 1; ; batch++ {
		found, repairErr := r.repairPending(ctx, pending)
		seen, err = seen.and(found), errors.Join(err, repairErr)
		if r.scanFrom == "" {
			return seen, err
		}
		if batch == reconcileBatches {
			if r.scanFrom > r.scanTo { // new events can come faster than a round gets on
				r.scanFrom = ""
			}
			return seen.and(survey{locked: true, claimable: true}), err // the rest may hold anything
		}
		var scanErr error
		if pending, scanErr = r.scanPending(ctx); scanErr != nil {
			return seen, errors.Join(err, scanErr)
		}
	}
}

// repairTorn completes what this process could not write, no more of it in one pass than of others.
// After an error it tries again with the next pass.
func (r *repair) repairTorn(ctx context.Context) (seen survey, err error) {
	torn := r.deliveries.torn
	if len(torn) == 0 {
		return seen, nil
	}
	torn = torn[:min(len(torn), reconcileBatches*r.options.ReconcileBatch)]
	r.deliveries.torn = r.deliveries.torn[len(torn):]
	defer func() {
		if err != nil {
			r.deliveries.tear(torn...)
		}
	}()
	reply, err := r.run(ctx, store.Command{
		Point: protocol.ReconcileScan, Kind: store.Find, Collection: r.collections.deliveries,
		Filter: bson.D{is("_id", bson.D{is("$in", list(torn, func(id string) string { return id }))}), is("status", statusPending)},
	})
	if err != nil {
		return seen, err
	}
	r.left = append(r.left, torn...) // nobody else is about to end them
	return r.repairPending(ctx, decodeDeliveries(reply.Documents))
}

// survey is what a look at pending deliveries has found.
type survey struct {
	// repaired: something was changed. A repair that another replica has made meanwhile is no
	// reason to look again at once.
	repaired  bool
	locked    bool // attempts that are leased, or were
	claimable bool // attempts that wait to be claimed, now or later
	ready     bool // attempts that were due from the beginning, or whose success lets the next one run
}

func (s survey) and(other survey) survey {
	return survey{s.repaired || other.repaired, s.locked || other.locked, s.claimable || other.claimable, s.ready || other.ready}
}

// reconcileBatches is how many batches of pending deliveries one pass examines at the most. With a
// longer backlog, torn deliveries in it wait for a later pass; the head of an ordered topic, which
// holds up the others, is looked at by whoever wants to claim it.
const reconcileBatches = 8

// repairHead completes the head of an ordered topic if its attempt is missing or has ended. It
// looks once in a poll interval at the same head: as a rule it waits for its retry, or somebody
// runs it.
//
// It comes after the ordering lease was given back. The attempt may have been made after we had
// asked for it: whoever made it found the lease taken, and left it to us. What is made from now on
// finds it free.
func (r *repair) repairHead(ctx context.Context, topic *topicState, head deliveryDocument) error {
	now := r.host.Monotonic()
	if now < topic.nextRepair && topic.lastRepair == head.id {
		return nil
	}
	topic.nextRepair, topic.lastRepair = now+r.options.PollInterval, head.id
	seen, err := r.repairPending(ctx, []deliveryDocument{head})
	if seen.ready {
		r.work.suspect()
	}
	return err
}

// scanPending reads the next few deliveries that have not ended, starting over at the end: healthy
// deliveries that wait for something do not hide torn ones behind them.
func (r *repair) scanPending(ctx context.Context) ([]deliveryDocument, error) {
	reply, err := r.run(ctx, store.Command{
		Point: protocol.ReconcileScan, Kind: store.Find, Collection: r.collections.deliveries,
		Filter: r.stillPending(),
		Sort:   byEvent,
		Limit:  int64(r.options.ReconcileBatch),
	})
	if err != nil {
		return nil, err
	}
	return r.takePending(decodeDeliveries(reply.Documents)), nil
}

// stillPending matches deliveries that have not ended, from where the last look stopped.
func (r *repair) stillPending() bson.D {
	return bson.D{
		r.ofGroup,
		r.subscriptions.ofTopics,
		is("status", statusPending),
		is("eventId", bson.D{is("$gt", r.scanFrom)}),
	}
}

var byEvent = bson.D{is("eventId", int32(1))}

// takePending notes where the next look goes on.
func (r *repair) takePending(found []deliveryDocument) []deliveryDocument {
	first, full := r.scanFrom == "", len(found) == r.options.ReconcileBatch
	if first {
		r.left, r.leaving = r.leaving, nil
	}
	if r.scanFrom = ""; !full {
		return found
	}
	if first {
		r.scanTo = r.host.NewID()
	}
	r.scanFrom = found[len(found)-1].eventID
	return found
}

func decodeDeliveries(documents []bson.D) []deliveryDocument {
	deliveries := make([]deliveryDocument, len(documents))
	for i, document := range documents {
		deliveries[i] = decodeDelivery(document)
	}
	return deliveries
}

func (r *repair) repairPending(ctx context.Context, pending []deliveryDocument) (seen survey, err error) {
	if len(pending) == 0 {
		return seen, nil
	}
	ids := list(pending, func(delivery deliveryDocument) string { return delivery.id })
	reply, err := r.run(ctx, store.Command{
		Point: protocol.ReconcileAttempts, Kind: store.Aggregate, Collection: r.collections.deliveries,
		Pipeline: []bson.D{{is("$match", bson.D{is("_id", bson.D{is("$in", ids)})})}, r.joinLast, unwindAttempt, attemptAlone},
	})
	if err != nil {
		return seen, err
	}
	attempts := map[string][]attemptDocument{} // looked up by key, never iterated
	for _, document := range reply.Documents {
		attempt := decodeAttempt(document)
		attempts[attempt.deliveryID] = append(attempts[attempt.deliveryID], attempt)
		seen.ready = seen.ready || attempt.status == statusSuccess
		if attempt.status == statusPending {
			free := attempt.lockToken == ""
			seen = seen.and(survey{locked: !free, claimable: free, ready: free && attempt.dueAt <= attempt.createdAt})
		}
	}
	for _, delivery := range pending {
		done, failure := r.repairDelivery(ctx, delivery, attempts[delivery.id])
		seen, err = seen.and(survey{repaired: done}), errors.Join(err, failure)
	}
	return seen, err
}

// isBeingEnded tells whether somebody may be about to end a delivery whose attempt has succeeded.
// In an unordered topic that can take a moment (endings.go), but not until the next look.
func (r *repair) isBeingEnded(delivery deliveryDocument) bool {
	topic := r.subscriptions.find(delivery.topic)
	if topic != nil && slices.Contains(topic.succeeded, delivery.id) {
		return true
	}
	if topic == nil || !topic.options.Unordered || slices.Contains(r.left, delivery.id) {
		return false
	}
	r.leaving = append(r.leaving, delivery.id)
	return true
}

// joinLast adds to deliveries their last few attempts, in ascending order. The last one tells what
// is missing; there can be a million before.
func joinLast(history string) bson.D {
	return bson.D{is("$lookup", bson.D{
		is("from", history), is("localField", "_id"), is("foreignField", "deliveryId"), is("as", "attempt"), is("pipeline", lastFew),
	})}
}

var (
	lastFew = bson.A{
		bson.D{is("$sort", bson.D{is("attempt", int32(-1))})},
		bson.D{is("$limit", int32(3))},
		bson.D{is("$sort", bson.D{is("attempt", int32(1))})},
	}
	unwindAttempt = bson.D{is("$unwind", "$attempt")}
	attemptAlone  = bson.D{is("$replaceRoot", bson.D{is("newRoot", "$attempt")})}
)

// repairDelivery looks at one pending delivery and its attempts in ascending order.
func (r *repair) repairDelivery(ctx context.Context, delivery deliveryDocument, attempts []attemptDocument) (repaired bool, err error) {
	missing := ""
	switch succeeded := slices.IndexFunc(attempts, func(a attemptDocument) bool { return a.status == statusSuccess }); {
	case delivery.awaitsRetry(attempts):
		missing = "attempt after an operator's retry"
		repaired, err = r.completeRetry(ctx, delivery)
	case len(attempts) == 0:
		missing = "first attempt"
		repaired, err = r.deliveries.createAttempt(ctx, protocol.AttemptCreate, delivery, 1, delivery.createdAt, delivery.createdAt)
		r.work.suspect()
	case succeeded >= 0 && r.isBeingEnded(delivery):
	case succeeded >= 0:
		missing = "end after success"
		repaired, err = r.deliveries.finishSuccess(ctx, attempts[succeeded])
	case attempts[len(attempts)-1].status == statusError:
		missing = "what follows an error"
		repaired, err = r.deliveries.afterError(ctx, r.subscriptions.find(delivery.topic), delivery, attempts[len(attempts)-1])
	}
	if repaired {
		r.telemetry.repaired.Add(ctx, 1, r.labels(delivery.topic, attribute.String("fencepost.missing", missing)))
	}
	return repaired, err
}
