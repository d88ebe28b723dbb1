package engine

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"io"
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/control"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"go.mongodb.org/mongo-driver/v2/bson"
)

// deliveries are what attempts belong to, and what follows when one has ended.
type deliveries struct {
	*core
	work          *work
	news          *news
	subscriptions *subscriptions
	retention     *retention

	// deliveries for which this process could not write what had to follow: reconciliation would
	// come to them only after all that are waiting
	torn []string
}

// mostTorn is how many of them are remembered.
const mostTorn = 1000

// tear notes such deliveries, or some that may not exist: the reply of their creation was lost.
func (d *deliveries) tear(ids ...string) {
	for _, id := range ids {
		if len(d.torn) < mostTorn && !slices.Contains(d.torn, id) {
			d.torn = append(d.torn, id)
		}
	}
}

// afterError decides what follows a failed attempt: the next one, or the end of the delivery.
// Whoever finds a failed attempt under a pending delivery calls it (the worker itself, the reaper,
// reconciliation), and all come to the same result: the due date counts from the date at which the
// attempt ended, not from the repair. The group's policy is read anew: a replica with an
// older program follows the newer one. It reports whether it changed anything.
func (d *deliveries) afterError(ctx context.Context, topic *topicState, delivery deliveryDocument, attempt attemptDocument) (changed bool, err error) {
	defer func() {
		if err != nil {
			d.tear(delivery.id)
		}
	}()
	if err := d.subscriptions.refresh(ctx, topic); err != nil {
		return false, err
	}
	policy := topic.subscription.policy
	advice := decodeAdvice(attempt.failure)
	terminal := attempt.errorCode == CodeEventExpired || advice.permanent ||
		policy.delivery == string(AtMostOnce) ||
		attempt.number > policy.maxRetries
	if terminal {
		changed, err = d.finishError(ctx, attempt)
		if changed || errors.Is(err, store.ErrUnknownOutcome) { // rather twice than never
			d.logFailure(attempt, 0, true)
		}
		return changed, err
	}
	delay := policy.delayAfter(attempt.number) + d.apart(attempt)
	if advice.hasDelay {
		delay = advice.delay
	}
	delivery.retriedAfter = max(delivery.retriedAfter, attempt.retriedAfter) // it was read earlier
	created, err := d.createAttempt(ctx, protocol.AttemptRetry, delivery, attempt.number+1, attempt.endedAt, after(attempt.endedAt, delay))
	d.news.dueIn(delay, topic) // it may be there although the answer says otherwise
	if created {
		d.logFailure(attempt, delay, false)
	}
	return created, err
}

// delayAfter is the wait between attempt n and n+1.
func (p policy) delayAfter(n int64) time.Duration {
	grown := min(math.Pow(p.multiplier, float64(n-1)), math.MaxFloat64) // no delay stays none
	longest := cmp.Or(p.maxDelay, century.Milliseconds())
	return time.Duration(min(float64(p.retryDelay)*grown, float64(longest))) * time.Millisecond
}

// apart is how much longer an event waits whose worker is lost once more. An event that kills its
// process takes those with it that are handled at the same time. They all come due together again,
// and would all use up their retries. So each waits for a time of its own, up to a lock timeout,
// which every replica finds the same.
func (d *deliveries) apart(attempt attemptDocument) time.Duration {
	if attempt.errorCode != CodeWorkerLost || attempt.number < 2 {
		return 0
	}
	return time.Duration(hash(attempt.id)) * time.Millisecond % d.options.LockTimeout
}

func hash(id string) uint32 {
	sum := fnv.New32a()
	_, _ = io.WriteString(sum, id) // which never fails
	return sum.Sum32()
}

// createAttempt inserts attempt number n unless it exists: replicas that repair the same gap
// converge on one.
func (d *deliveries) createAttempt(ctx context.Context, point store.Point, delivery deliveryDocument, n int64, now, due bson.DateTime) (created bool, err error) {
	_, err = d.run(ctx, store.Command{
		Point: point, Kind: store.Insert, Collection: d.collections.history,
		Documents: []bson.D{d.newAttempt(delivery, n, now, due)},
	})
	if store.IsDuplicateKey(err) {
		return false, nil
	}
	return err == nil, err
}

func (d *deliveries) newAttempt(delivery deliveryDocument, n int64, now, due bson.DateTime) bson.D {
	return append(bson.D{is("_id", d.host.NewID())}, append(d.attempt(delivery, n), is("createdAt", now), is("nextAttemptAt", due))...)
}

// attempt is what an attempt that nobody has claimed says, without its dates.
func (c *core) attempt(delivery deliveryDocument, n int64) bson.D {
	return append(bson.D{
		is("deliveryId", delivery.id),
		is("eventId", delivery.eventID),
		c.ofGroup,
		is("topic", delivery.topic),
		is("attempt", n),
		is("status", statusPending),
	}, delivery.retryToken()...)
}

// finishSuccess ends a delivery whose attempt succeeded. Any replica may do it; a delivery that has
// ended is left alone.
func (d *deliveries) finishSuccess(ctx context.Context, attempt attemptDocument) (changed bool, err error) {
	return d.finishDelivery(ctx, protocol.DeliverySucceed, attempt, succeeded(attempt))
}

func succeeded(attempt attemptDocument) bson.D {
	return bson.D{is("$set", append(ended(statusSuccess, attempt), is("updatedAt", attempt.endedAt)))}
}

func (d *deliveries) finishError(ctx context.Context, attempt attemptDocument) (changed bool, err error) {
	return d.finishDelivery(ctx, protocol.DeliveryFail, attempt, bson.D{
		is("$set", append(ended(statusError, attempt), is("updatedAt", attempt.endedAt), is("error", attempt.failure))),
	})
}

func ended(status string, attempt attemptDocument) bson.D {
	return bson.D{is("status", status), is("finalAttempt", attempt.number), is("endedAt", attempt.endedAt)}
}

// unended matches the attempt's delivery as long as nobody has ended it.
func unended(attempt attemptDocument) bson.D {
	return bson.D{is("_id", attempt.deliveryID), is("status", statusPending), control.NotRetriedSince(attempt.number)}
}

func (d *deliveries) finishDelivery(ctx context.Context, point store.Point, attempt attemptDocument, update bson.D) (changed bool, err error) {
	reply, err := d.run(ctx, store.Command{
		Point: point, Kind: store.FindAndModify, Collection: d.collections.deliveries,
		Filter: unended(attempt),
		Update: update,
		Hint:   indexID,
	})
	if reply.Document == nil {
		return false, err
	}
	delivery := decodeDelivery(reply.Document)
	d.telemetry.ended.Add(ctx, 1, d.labels(delivery.topic, outcomeLabel(delivery.status)))
	if topic := d.subscriptions.find(delivery.topic); topic != nil {
		d.ended(topic, delivery)
	}
	return true, nil
}

// ended notes what follows from the end of a delivery: it needs dates, and an ordered topic has a
// new head.
func (d *deliveries) ended(topic *topicState, delivery deliveryDocument) {
	d.retention.rememberDateless(topic, delivery)
	if !topic.options.Unordered {
		d.work.claimable(topic, 1)
	}
}
