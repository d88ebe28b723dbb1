package maintenance

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

// findings summarizes some pending deliveries and their attempts.
type findings struct {
	repaired bool // by this process
	leased   bool // an attempt has a lease, live or expired
	ready    bool // an attempt was due when it was created, or has succeeded
	partial  bool // there are further pending deliveries, of which nothing is known
	behind   bool // there are further changes to check
	undated  bool // it is not known up to when a topic's changes have been checked

	waiting []string // the topic of each attempt that waits to be claimed, now or later
}

func (f findings) merge(other findings) findings {
	return findings{
		repaired: f.repaired || other.repaired, leased: f.leased || other.leased, ready: f.ready || other.ready,
		partial: f.partial || other.partial, behind: f.behind || other.behind, undated: f.undated || other.undated,
		waiting: append(f.waiting, other.waiting...),
	}
}

// RepairHead repairs an ordered topic's oldest pending delivery, whose attempt could not be
// claimed. It checks the same delivery only once per poll interval, since that is usually running
// or waiting for its retry.
//
// Call it after releasing the ordering lease. The attempt may have been created after the claim, by
// a process that found the lease taken and left the topic to this one.
func (m *Maintenance) RepairHead(ctx context.Context, topic *subscription.Topic, head lifecycle.Delivery) error {
	now := m.Now()
	if topic.Timers.LastHead == head.ID && now < topic.Timers.RepairHead {
		return nil
	}
	topic.Timers.LastHead = head.ID
	topic.Timers.RepairHead = now + m.PollInterval
	found, err := m.repairAll(ctx, []lifecycle.Delivery{head})
	if found.ready {
		m.workerHints.Wake(topic)
	}
	return err
}

// repairAll makes the write that each of the pending deliveries is missing.
func (m *Maintenance) repairAll(ctx context.Context, pending []lifecycle.Delivery) (found findings, err error) {
	if len(pending) == 0 {
		return found, nil
	}
	reply, err := m.Run(ctx, m.Commands.LastAttempts(pending))
	if err != nil {
		return found, err
	}
	attempts := map[string][]lifecycle.Attempt{}
	for _, attempt := range lifecycle.DecodeAttempts(reply.Documents) {
		attempts[attempt.DeliveryID] = append(attempts[attempt.DeliveryID], attempt)
		found.ready = found.ready || attempt.Status == lifecycle.Success
		if free := attempt.LockToken == ""; attempt.Status == lifecycle.Pending {
			found = found.merge(findings{leased: !free, ready: free && attempt.DueAt <= attempt.CreatedAt})
			if free {
				found.waiting = append(found.waiting, attempt.Topic)
			}
		}
	}
	err = m.redate(ctx, reply.Documents)
	var now bson.DateTime
	if len(reply.Documents) > 0 {
		now = lifecycle.DecodeNow(reply.Documents[0])
	}
	var unattempted []lifecycle.Delivery
	isBehind := behindInTheirKeys(pending)
	for _, delivery := range pending {
		// In a key, a retried delivery waits for its turn like a new one.
		if retried := delivery.AwaitsRetry(attempts[delivery.ID]); retried && delivery.Key.Ordered || !retried && len(attempts[delivery.ID]) == 0 {
			if !isBehind[delivery.ID] {
				unattempted = append(unattempted, delivery)
			}
			continue
		}
		repaired, repairErr := m.repair(ctx, delivery, attempts[delivery.ID], now)
		found.repaired, err = found.repaired || repaired, errors.Join(err, repairErr)
	}
	repaired, repairErr := m.repairUnattempted(ctx, unattempted)
	found.repaired = found.repaired || repaired
	return found, errors.Join(err, repairErr)
}

// redate makes attempts due again that the database's clock has stepped back from. found is the
// result of LastAttempts.
func (m *Maintenance) redate(ctx context.Context, found []bson.D) error {
	var topics []string
	for _, stored := range found {
		attempt, now := lifecycle.DecodeAttempt(stored), lifecycle.DecodeNow(stored)
		if !attempt.IsMisdated(lifecycle.After(now, maxRouterSkew)) || slices.Contains(topics, attempt.Topic) {
			continue
		}
		topics = append(topics, attempt.Topic)
		if _, err := m.Run(ctx, m.Commands.Redate(attempt.Topic, now)); err != nil {
			return err
		}
	}
	return nil
}

// maxRouterSkew is how far the clocks of a cluster may differ. Attempts just wait that out.
const maxRouterSkew = time.Second

// repairUnattempted gives deliveries the attempts that their discovery or a takeover has not. One
// that waits behind the head of its ordering key needs none.
func (m *Maintenance) repairUnattempted(ctx context.Context, deliveries []lifecycle.Delivery) (repaired bool, err error) {
	startable, err := m.startable(ctx, deliveries)
	if len(startable.Pending) == 0 {
		return false, err
	}
	if err := m.Indexes.Check(ctx, m.Commands.History); err != nil { // a drop makes all replicas repair at once
		return false, err
	}
	for _, ofTopic := range lifecycle.GroupBy(startable.Pending, topicOf) {
		created, startErr := m.createAttempts(ctx, ofTopic, 0, startable.Now)
		for range created {
			m.Telemetry.Repaired(ctx, ofTopic[0].Topic, "first attempt")
		}
		repaired = repaired || created > 0
		err = errors.Join(err, startErr)
	}
	return repaired, err
}

func topicOf(d lifecycle.Delivery) string { return d.Topic }

// repair makes the write that a pending delivery is missing, if any. Its attempts are in ascending
// order. It has at least one, unless an operator has retried it.
func (m *Maintenance) repair(ctx context.Context, delivery lifecycle.Delivery, attempts []lifecycle.Attempt,
	now bson.DateTime) (repaired bool, err error) {
	var missing string
	success := slices.IndexFunc(attempts, func(a lifecycle.Attempt) bool { return a.Status == lifecycle.Success })
	switch {
	case delivery.AwaitsRetry(attempts):
		missing = "attempt after an operator's retry"
		repaired, err = m.completeOperatorRetry(ctx, delivery)
	case success >= 0 && m.leaveToWorker(attempts[success], now):
	case success >= 0:
		missing = "end after success"
		repaired, err = m.AfterSuccess(ctx, attempts[success])
		if !repaired && err == nil { // whoever was faster may die, and this change is not read again
			err = m.Promote(ctx, []lifecycle.Delivery{delivery})
		}
	case attempts[len(attempts)-1].Status == lifecycle.Error:
		missing = "what follows an error"
		repaired, err = m.AfterFailure(ctx, delivery, attempts[len(attempts)-1])
	}
	if repaired {
		m.Telemetry.Repaired(ctx, delivery.Topic, missing)
	}
	return repaired, err
}

// leaveToWorker reports whether a worker may be about to end the delivery of a successful attempt.
// Unordered topics end deliveries in batches, so a recent success is left alone. The time for that
// is shorter than settleTime, or the check of a change could pass over it.
func (m *Maintenance) leaveToWorker(success lifecycle.Attempt, now bson.DateTime) bool {
	topic := m.topics.Find(success.Topic)
	if topic == nil {
		return false
	}
	isRecent := now.Time().Sub(success.EndedAt.Time()).Abs() < m.settleTime()/2
	return slices.Contains(topic.Completing, success.DeliveryID) || (topic.Unordered && isRecent)
}

// completeOperatorRetry finishes a retry whose operator may have died.
func (m *Maintenance) completeOperatorRetry(ctx context.Context, d lifecycle.Delivery) (created bool, err error) {
	retry := lifecycle.Retry{
		Delivery: d.ID, Event: d.EventID, Group: m.Group, Topic: d.Topic, After: d.RetriedAfter, At: d.UpdatedAt, Key: d.Key,
	}
	if _, err := m.Run(ctx, retry.KeepAttempts(m.Commands.History)); err != nil {
		return false, err
	}
	created, err = m.insertAttempt(ctx, retry.CreateAttempt(m.Commands.History, m.Host.NewID()))
	m.workerHints.Wake(m.topics.Find(d.Topic))
	return created, err
}
