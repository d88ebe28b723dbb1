package maintenance

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// pagesPerPass bounds one pass. Incomplete deliveries deeper in a backlog wait for a later
	// pass, unless repairRecent or RepairHead finds them.
	pagesPerPass = 8
	// maxQueuedRepairs bounds the repair queue.
	maxQueuedRepairs = 1000
)

// QueueRepair makes the next pass begin with deliveries whose follow-up write failed in this
// process. Otherwise reconciliation would reach them only after the whole backlog.
func (m *Maintenance) QueueRepair(deliveries ...string) {
	for _, id := range deliveries {
		if m.Sizes.HasRoom(sizes.RepairQueue, maxQueuedRepairs, len(m.repairQueue)) && !slices.Contains(m.repairQueue, id) {
			m.repairQueue = append(m.repairQueue, id)
		}
	}
}

// QueueRepairIfRoom is QueueRepair for deliveries that may not exist. It leaves room for others.
func (m *Maintenance) QueueRepairIfRoom(deliveries ...string) {
	if len(m.repairQueue) < m.Sizes.Of(sizes.RepairQueue, maxQueuedRepairs)/2 {
		m.QueueRepair(deliveries...)
	}
}

// round is one full scan of the pending deliveries by event ID, which can span many passes. So
// healthy deliveries that are merely waiting cannot hide incomplete ones behind them.
type round struct {
	after string // the event ID after which the next page begins; empty between scans
	until string // an ID generated when the scan began; newer deliveries wait for the next scan
	// Deliveries with a successful attempt that were left for their worker to end: graceOver by the
	// previous scan, inGrace by this one.
	graceOver, inGrace []string
	// How many topics this scan covers, and how many the last complete one did.
	topics, scanned int
}

func (r *round) inProgress() bool { return r.after != "" }

// begin starts a scan of a number of topics.
func (r *round) begin(topics int) {
	r.scanned = r.topics
	r.topics = topics
}

// advance moves the scan past a page. A page that is not full ends the scan.
func (r *round) advance(page []lifecycle.Delivery, limit int, newID func() string) {
	first := !r.inProgress()
	if first {
		r.graceOver, r.inGrace = r.inGrace, nil
	}
	if len(page) < limit {
		r.after = ""
		return
	}
	if first {
		r.until = newID()
	}
	r.after = page[len(page)-1].EventID
}

// NextPage selects the pending deliveries that the next Pass needs.
func (m *Maintenance) NextPage() lifecycle.PendingPage {
	return lifecycle.PendingPage{Topics: m.topics.Unkeyed, After: m.round.after, Limit: m.pageSize()}
}

func (m *Maintenance) pageSize() int { return m.Sizes.Of(sizes.ReconcilePage, m.ReconcileBatch) }

// findings summarizes some pending deliveries and their attempts.
type findings struct {
	repaired bool // by this process
	leased   bool // an attempt has a lease, live or expired
	ready    bool // an attempt was due when it was created, or has succeeded
	partial  bool // there are further pending deliveries, of which nothing is known

	waiting []string // the topic of each attempt that waits to be claimed, now or later
}

func (f findings) merge(other findings) findings {
	return findings{
		f.repaired || other.repaired, f.leased || other.leased, f.ready || other.ready, f.partial || other.partial,
		append(f.waiting, other.waiting...),
	}
}

// repairPages repairs the queued deliveries, the given page, and the pages that follow it.
func (m *Maintenance) repairPages(ctx context.Context, page []lifecycle.Delivery) (findings, error) {
	m.round.advance(page, m.pageSize(), m.Host.NewID)
	all, err := m.repairQueued(ctx)
	for pages := 1; ; pages++ {
		found, repairErr := m.repairAll(ctx, page)
		all, err = all.merge(found), errors.Join(err, repairErr)
		if !m.round.inProgress() {
			return all, err
		}
		if !m.Sizes.HasRoom(sizes.ReconcilePass, pagesPerPass, pages) {
			if m.round.after > m.round.until { // new events can arrive faster than the scan advances
				m.round.after = ""
			}
			return all.merge(findings{partial: true}), err
		}
		reply, scanErr := m.Run(ctx, m.Commands.PendingDeliveries(m.NextPage()))
		if scanErr != nil {
			return all, errors.Join(err, scanErr)
		}
		page = lifecycle.DecodeDeliveries(reply.Documents)
		m.round.advance(page, m.pageSize(), m.Host.NewID)
		m.Sizes.CrossedIf(sizes.ReconcilePage, len(page) > 0)
	}
}

// repairQueued repairs deliveries from the repair queue, at most pagesPerPass pages of them.
func (m *Maintenance) repairQueued(ctx context.Context) (found findings, err error) {
	ids := m.repairQueue[:m.Sizes.Clamp(sizes.RepairBatch, pagesPerPass*m.ReconcileBatch, len(m.repairQueue))]
	if len(ids) == 0 {
		return found, nil
	}
	m.repairQueue = m.repairQueue[len(ids):]
	defer func() {
		if err != nil {
			m.QueueRepair(ids...)
		}
	}()
	m.round.graceOver = append(m.round.graceOver, ids...) // no worker is about to end them
	return m.repairAmong(ctx, ids)
}

// repairAmong repairs those of the deliveries that are pending.
func (m *Maintenance) repairAmong(ctx context.Context, ids []string) (findings, error) {
	reply, err := m.Run(ctx, m.Commands.PendingAmong(ids))
	if err != nil {
		return findings{}, err
	}
	return m.repairAll(ctx, lifecycle.DecodeDeliveries(reply.Documents))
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
	var unattempted []lifecycle.Delivery
	for _, delivery := range pending {
		// In a key, a retried delivery waits for its turn like a new one.
		if retried := delivery.AwaitsRetry(attempts[delivery.ID]); retried && delivery.Key.Ordered || !retried && len(attempts[delivery.ID]) == 0 {
			unattempted = append(unattempted, delivery)
			continue
		}
		repaired, repairErr := m.repair(ctx, delivery, attempts[delivery.ID])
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

// repairUnattempted gives deliveries the attempts that their discovery or a takeover has not.
func (m *Maintenance) repairUnattempted(ctx context.Context, deliveries []lifecycle.Delivery) (repaired bool, err error) {
	if len(deliveries) == 0 {
		return false, nil
	}
	if err := m.Indexes.Check(ctx, m.Commands.History); err != nil { // a drop makes all replicas repair at once
		return false, err
	}
	for _, ofTopic := range lifecycle.GroupBy(deliveries, topicOf) {
		created, startErr := m.Start(ctx, m.topics.Find(ofTopic[0].Topic), ofTopic, 0)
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
func (m *Maintenance) repair(ctx context.Context, delivery lifecycle.Delivery, attempts []lifecycle.Attempt) (repaired bool, err error) {
	var missing string
	success := slices.IndexFunc(attempts, func(a lifecycle.Attempt) bool { return a.Status == lifecycle.Success })
	switch {
	case delivery.AwaitsRetry(attempts):
		missing = "attempt after an operator's retry"
		repaired, err = m.completeOperatorRetry(ctx, delivery)
	case success >= 0 && m.leaveToWorker(delivery):
	case success >= 0:
		missing = "end after success"
		repaired, err = m.AfterSuccess(ctx, attempts[success])
	case attempts[len(attempts)-1].Status == lifecycle.Error:
		missing = "what follows an error"
		repaired, err = m.AfterFailure(ctx, delivery, attempts[len(attempts)-1])
	}
	if repaired {
		m.Telemetry.Repaired(ctx, delivery.Topic, missing)
	}
	return repaired, err
}

// leaveToWorker reports whether a worker may be about to end a delivery whose attempt has
// succeeded. Unordered topics end deliveries in batches, so reconciliation waits for one more full
// scan.
func (m *Maintenance) leaveToWorker(delivery lifecycle.Delivery) bool {
	topic := m.topics.Find(delivery.Topic)
	if topic != nil && slices.Contains(topic.Completing, delivery.ID) {
		return true
	}
	if topic == nil || !topic.Unordered || slices.Contains(m.round.graceOver, delivery.ID) {
		return false
	}
	m.round.inGrace = append(m.round.inGrace, delivery.ID)
	return true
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
