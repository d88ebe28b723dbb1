package maintenance

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// reapExpired reaps up to a batch of attempts. A crash can leave hundreds of expired leases.
func (m *Maintenance) reapExpired(ctx context.Context) (reaped bool, err error) {
	limit := m.Sizes.Of(sizes.ReapBatch, m.ReconcileBatch)
	reply, err := m.Run(ctx, m.Commands.ExpiredAttempts(m.topics.Filter, limit))
	if len(reply.Documents) == 0 {
		return false, err
	}
	m.Sizes.CrossedIf(sizes.ReapBatch, len(reply.Documents) == limit)
	expired := lifecycle.DecodeAttempts(reply.Documents)
	reply, err = m.Run(ctx, m.Commands.DeliveriesOf(protocol.ReapDelivery, expired, reply.Time))
	if err != nil {
		return false, err
	}
	deliveries := lifecycle.DecodeJoined(reply.Documents).Deliveries
	for _, attempt := range expired {
		ended, err := m.reapOne(ctx, attempt, deliveries[attempt.DeliveryID])
		reaped = reaped || ended
		if err != nil {
			return reaped, err
		}
	}
	return reaped, nil
}

// reapOne fails one attempt whose lease has expired, then creates its retry or ends its delivery.
func (m *Maintenance) reapOne(ctx context.Context, attempt lifecycle.Attempt, delivery lifecycle.Delivery) (reaped bool, err error) {
	if delivery.Status != lifecycle.Pending {
		return m.endLeftover(ctx, attempt, delivery)
	}
	reply, err := m.Run(ctx, m.Commands.Reap(attempt))
	if reply.Document == nil {
		return false, err
	}
	lost := lifecycle.DecodeAttempt(reply.Document)
	m.Telemetry.Reaped(ctx, lost.Topic)
	m.Telemetry.AttemptEnded(ctx, lost)
	_, err = m.AfterFailure(ctx, delivery, lost)
	return true, err
}

// sweepLeftovers ends the leftovers in the next page of overdue attempts.
//
// A leftover is a pending attempt whose delivery has ended or is gone. A repairing process creates
// one if it is paused between its read and its write. It never runs, since a worker checks the
// delivery first. But in an ordered topic no worker would claim it, and it would stay for ever.
func (m *Maintenance) sweepLeftovers(ctx context.Context) error {
	limit := m.Sizes.Of(sizes.LeftoverPage, m.ReconcileBatch)
	reply, err := m.Run(ctx, m.Commands.OverdueAttempts(m.topics.Filter, bson.NewDateTimeFromTime(m.ServerNow()), m.sweptTo, limit))
	if err != nil {
		return err
	}
	overdue := lifecycle.DecodeAttempts(reply.Documents)
	m.Sizes.CrossedIf(sizes.LeftoverPage, m.sweptTo != "" && len(overdue) > 0)
	m.sweptTo = ""
	if len(overdue) == 0 {
		return nil
	}
	if len(overdue) == limit {
		m.sweptTo = overdue[len(overdue)-1].ID
	}
	reply, err = m.Run(ctx, m.Commands.DeliveriesOf(protocol.LeftoverDeliveries, overdue, reply.Time))
	if err != nil {
		return err
	}
	deliveries := lifecycle.DecodeJoined(reply.Documents).Deliveries
	for _, attempt := range overdue {
		if delivery := deliveries[attempt.DeliveryID]; delivery.Status != lifecycle.Pending {
			_, endErr := m.endLeftover(ctx, attempt, delivery)
			err = errors.Join(err, endErr)
		}
	}
	return err
}

func (m *Maintenance) endLeftover(ctx context.Context, attempt lifecycle.Attempt, delivery lifecycle.Delivery) (ended bool, err error) {
	why := lifecycle.LeftoverFailure(delivery, m.topics.Find(attempt.Topic).HistoryRetention())
	reply, err := m.Run(ctx, m.Commands.EndLeftover(attempt, why))
	return reply.Document != nil, err
}
