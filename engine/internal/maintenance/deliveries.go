package maintenance

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"

	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Start creates the first attempts of a topic's new deliveries, dated now. In a topic that is
// ordered by key, it starts only those that are the heads of their keys.
func (m *Maintenance) Start(ctx context.Context, deliveries []lifecycle.Delivery, now bson.DateTime) error {
	startable, err := m.startable(ctx, deliveries)
	if len(startable.Pending) > 0 {
		_, err = m.createAttempts(ctx, startable.Pending, now, startable.Now)
	}
	return err
}

// createAttempts starts deliveries of one topic, and returns how many attempts it has created. It
// does not ask which exist, since hardly any do, and the unique index refuses those. The attempts
// are dated now, or like their deliveries if that is zero. A key's head was not due before it was
// found to be one, at headsAt.
func (m *Maintenance) createAttempts(ctx context.Context, deliveries []lifecycle.Delivery, now, headsAt bson.DateTime) (
	created int, err error) {
	if deliveries[0].Key.Ordered {
		now = headsAt
	}
	var first []lifecycle.Delivery
	for _, delivery := range deliveries {
		if delivery.RetriedAfter == 0 {
			first = append(first, delivery)
			continue
		}
		retried, retryErr := m.completeOperatorRetry(ctx, delivery)
		if retried {
			created++
		}
		err = errors.Join(err, retryErr)
	}
	inserted, insertErr := m.createFirstAttempts(ctx, m.topics.Find(deliveries[0].Topic), first, now)
	return created + inserted, errors.Join(err, insertErr)
}

// createFirstAttempts wakes the workers when the attempts are due. It accepts duplicates.
func (m *Maintenance) createFirstAttempts(ctx context.Context, topic *subscription.Topic, deliveries []lifecycle.Delivery,
	now bson.DateTime) (created int, err error) {
	if len(deliveries) == 0 {
		return 0, nil
	}
	ids := lifecycle.Map(deliveries, func(lifecycle.Delivery) string { return m.Host.NewID() })
	reply, err := m.Run(ctx, m.Commands.CreateFirstAttempts(ids, deliveries, now))
	created = int(reply.Inserted)
	due := created
	for _, delivery := range deliveries {
		if delay := delivery.NotBefore.Time().Sub(cmp.Or(now, delivery.CreatedAt).Time()); delay > 0 {
			due--
			m.pollerHints.RetryDueIn(delay, topic)
		}
	}
	m.workerHints.Claimable(topic, due)
	if store.IsDuplicateKey(err) { // another process was faster, and may have left the topic to this one
		m.workerHints.Wake(topic)
		return created, nil
	}
	return created, err
}

// AfterSuccess ends the delivery of a successful attempt, unless it has ended.
func (m *Maintenance) AfterSuccess(ctx context.Context, attempt lifecycle.Attempt) (changed bool, err error) {
	return m.endDelivery(ctx, m.Commands.SucceedDelivery(attempt))
}

// AfterFailure creates the retry of a failed attempt, or ends its delivery. The worker, the reaper
// and reconciliation all call it. It reads the policy again, so that a replica with an older
// configuration follows the newer one.
func (m *Maintenance) AfterFailure(ctx context.Context, delivery lifecycle.Delivery, failed lifecycle.Attempt) (changed bool, err error) {
	if failed.SkipRequest != nil && failed.ErrorCode != lifecycle.CodeSkipped { // a released one can be skipped at once
		return m.completeOperatorSkip(ctx, delivery, failed)
	}
	topic := m.topics.Find(failed.Topic)
	if err := m.topics.Refresh(ctx, topic); err != nil {
		return false, err
	}
	delay, retry := topic.RetryPolicy().RetryAfter(failed)
	if !retry {
		changed, err = m.endDelivery(ctx, m.Commands.FailDelivery(failed))
		if changed || errors.Is(err, store.ErrUnknownOutcome) { // a duplicate is better than none
			m.logFailure(slog.LevelError, "fencepost: delivery failed permanently", failed)
		}
		return changed, err
	}
	changed, err = m.insertAttempt(ctx, m.Commands.CreateRetry(m.Host.NewID(), delivery, failed, delay))
	m.pollerHints.RetryDueIn(delay, topic) // it may exist even after an error
	switch {
	case !changed:
	case delay == lifecycle.MaxDuration:
		m.logFailure(slog.LevelError, "fencepost: delivery waits until an operator retries or skips it", failed)
	default:
		m.logFailure(slog.LevelWarn, "fencepost: attempt failed", failed, slog.Duration("next", delay))
	}
	return changed, err
}

// completeOperatorSkip ends a delivery that an operator has skipped while its failed attempt ran.
func (m *Maintenance) completeOperatorSkip(ctx context.Context, delivery lifecycle.Delivery, failed lifecycle.Attempt) (
	changed bool, err error) {
	insert := m.Commands.CreateSkipped(m.Host.NewID(), delivery, failed)
	if created, err := m.insertAttempt(ctx, insert); !created {
		return false, err
	}
	m.logFailure(slog.LevelWarn, "fencepost: attempt failed, and an operator has skipped the delivery", failed)
	_, err = m.endDelivery(ctx, m.Commands.FailDelivery(lifecycle.DecodeAttempt(insert.Documents[0])))
	return true, err
}

// logFailure logs a failed attempt. Only the replica that creates the retry or ends the delivery
// calls it, so each attempt gets one line.
func (m *Maintenance) logFailure(level slog.Level, message string, failed lifecycle.Attempt, more ...slog.Attr) {
	m.Log(level, message, append([]slog.Attr{
		slog.String("topic", failed.Topic), slog.String("event", failed.EventID), slog.Int64("attempt", failed.Number),
		slog.String("code", failed.ErrorCode), slog.String("error", document.Text(failed.Error, "message")),
	}, more...)...)
}

// insertAttempt accepts a duplicate: another replica has created the same attempt.
func (m *Maintenance) insertAttempt(ctx context.Context, insert store.Command) (created bool, err error) {
	_, err = m.Run(ctx, insert)
	if store.IsDuplicateKey(err) {
		return false, nil
	}
	return err == nil, err
}

func (m *Maintenance) endDelivery(ctx context.Context, command store.Command) (changed bool, err error) {
	reply, err := m.Run(ctx, command)
	if reply.Document == nil {
		return false, err
	}
	delivery := lifecycle.DecodeDelivery(reply.Document)
	m.Telemetry.DeliveryEnded(ctx, delivery.Topic, delivery.Status)
	m.DeliveryEnded(delivery)
	return true, m.Promote(ctx, []lifecycle.Delivery{delivery})
}

// DeliveryEnded wakes an ordered topic, whose next delivery can now run.
func (m *Maintenance) DeliveryEnded(delivery lifecycle.Delivery) {
	if topic := m.topics.Find(delivery.Topic); topic != nil && !topic.Unordered {
		m.workerHints.Wake(topic)
	}
}
