package maintenance

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// reapExpired reaps up to a batch of attempts. A crash can leave hundreds of expired leases.
func (m *Maintenance) reapExpired(ctx context.Context) (reaped bool, err error) {
	for count := 0; m.Sizes.HasRoom(sizes.ReapBatch, m.ReconcileBatch, count); count++ {
		more, err := m.reapOne(ctx)
		reaped = reaped || more
		if err != nil || !more {
			return reaped, err
		}
	}
	return reaped, nil
}

// reapOne fails one attempt whose lease has expired, then creates its retry or ends its delivery.
func (m *Maintenance) reapOne(ctx context.Context) (reaped bool, err error) {
	reply, err := m.Run(ctx, m.Commands.Reap(m.topics.Filter))
	if reply.Document == nil {
		return false, err
	}
	lost := lifecycle.DecodeAttempt(reply.Document)
	m.Telemetry.Reaped(ctx, lost.Topic)
	m.Telemetry.AttemptEnded(ctx, lost)
	found, err := m.FindOne(ctx, m.Commands.DeliveryOfReaped(lost))
	if err != nil {
		m.QueueRepair(lost.DeliveryID)
		return true, err
	}
	delivery := lifecycle.DecodeDelivery(found)
	if delivery.Status != lifecycle.Pending {
		return true, m.Retention.ExpireLeftover(ctx, lost, delivery)
	}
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
	reply, err = m.Run(ctx, m.Commands.DeliveriesOfOverdue(overdue))
	if err != nil {
		return err
	}
	deliveries := lifecycle.DecodeJoined(reply.Documents).Deliveries
	for _, attempt := range overdue {
		if delivery := deliveries[attempt.DeliveryID]; delivery.Status != lifecycle.Pending {
			err = errors.Join(err, m.endLeftover(ctx, attempt, delivery))
		}
	}
	return err
}

func (m *Maintenance) endLeftover(ctx context.Context, attempt lifecycle.Attempt, delivery lifecycle.Delivery) error {
	reply, err := m.Run(ctx, m.Commands.EndLeftover(attempt, delivery))
	if reply.Document == nil {
		return err
	}
	return m.Retention.ExpireLeftover(ctx, lifecycle.DecodeAttempt(reply.Document), delivery)
}
