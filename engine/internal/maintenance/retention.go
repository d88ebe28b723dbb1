package maintenance

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// retentionPage is how many deliveries one query finds, and one command deletes.
	retentionPage = 1000
	// maxUndated bounds the leftovers whose expiry is still to be written.
	maxUndated = 1000
)

// Retention deletes finished deliveries with their attempts. A failed one is finished once an
// operator has dismissed it.
//
// A delivery is what keeps its event from being discovered again, and a successful attempt is what
// keeps a pending delivery from running again. A TTL in the write that ends either would remove it
// while its group is down, before the next step was stored. So no write sets one, and a process
// deletes a delivery only after it has read that
//
//  1. the delivery has been finished for the retention, by the database's clock;
//  2. the group's cursor has passed the event, at its latest stamp, and the event is not marked for
//     another. Scans begin after the cursor, and the database refuses the write of a discoverer
//     whose lease predates that move;
//  3. the deadlines of the fast path and of the audit are over, which create deliveries whatever
//     the cursor says.
//
// Only two things can undo that. An operator may retry the delivery, which is the fence of the
// deletion. And a Publish that lasts longer than the retention may still restamp its event.
type Retention struct {
	*process.Process
	commands *lifecycle.Commands // of the group whose history it deletes
	topics   *subscription.Registry

	next    time.Duration // monotonic time of the next round
	running bool
	// unpassed are the deliveries that the last round has left because of the cursor.
	unpassed []lifecycle.Delivery
	undated  []lifecycle.Delivery // those of leftovers for which ExpireLeftover has failed
}

// of returns for how long a topic's history is kept, or false if it is kept for ever.
func (r *Retention) of(topic *subscription.Topic) (kept time.Duration, expires bool) {
	const longest = math.MaxInt64 / int64(time.Millisecond)
	if topic.Policy.Retention == 0 { // the legacy Pulse library stored the subscription
		return r.HistoryRetention, r.HistoryRetention > 0
	}
	return time.Duration(min(topic.Policy.Retention, longest)) * time.Millisecond, topic.Policy.Retention != lifecycle.KeepForever
}

// endOf returns when the delivery's retention ends, which is never before the deadlines of the fast
// path and of the audit. It returns false for a delivery that stays.
func (r *Retention) endOf(delivery lifecycle.Delivery) (at bson.DateTime, ends bool) {
	topic := r.topics.Find(delivery.Topic)
	kept, expires := r.of(topic)
	finished := max(delivery.Ended(), delivery.DismissedAt)
	at = max(lifecycle.After(finished, kept), lifecycle.FastPathDeadline(delivery.EventPosition().Sequence))
	if topic.Policy.Audits() && !delivery.Legacy {
		at = max(at, topic.Policy.AuditDeadline(delivery.OrderKey))
	}
	return at, expires && (!delivery.Failed() || r.ExpireUnfinished)
}

// isPassed reports whether the cursor has passed the event. A delivery that the legacy Pulse
// library created does not record its event's position, and goes as it does in that library.
func (r *Retention) isPassed(delivery lifecycle.Delivery) bool {
	feed := r.topics.Find(delivery.Topic).Feed(delivery.Legacy)
	return delivery.OrderKey.IsZero() || feed.Cursor.Passed(delivery.EventPosition())
}

// poll starts a round in a task of its own, if one is due.
func (r *Retention) poll() {
	if r.running {
		return
	}
	r.leadCursorPast(r.unpassed)
	r.unpassed = nil
	if r.Now() < r.next {
		return
	}
	interval := protocol.CollectInterval
	var topics []*subscription.Topic
	for _, topic := range r.topics.Subscribed() {
		if kept, expires := r.of(topic); expires {
			topics, interval = append(topics, topic), min(interval, kept/protocol.ReviewsPerRetention)
		}
	}
	if len(topics) == 0 {
		return
	}
	r.running, r.next = true, r.Now()+interval
	r.Go("retention", func() {
		_ = r.Supervise(func() error { return r.round(topics) })
		r.running = false
	})
}

// leadCursorPast makes this process advance the cursor past the events of ended deliveries. The
// process that discovered them may have died, and the events may be gone. Then no scan finds them,
// and the cursor would wait for the topic's next event. In a backlog, discovery moves it anyway.
func (r *Retention) leadCursorPast(ended []lifecycle.Delivery) {
	for _, delivery := range ended {
		if feed := r.topics.Find(delivery.Topic).Feed(delivery.Legacy); !feed.Backlog {
			feed.Owned = true
			if event := delivery.EventPosition(); !feed.Knows(event) {
				feed.Remember(event, 0)
			}
		}
	}
}

func (r *Retention) round(topics []*subscription.Topic) (err error) {
	undated := r.undated
	r.undated = nil
	for _, delivery := range undated {
		err = errors.Join(err, r.date(r.Context, delivery))
	}
	kept := func(topic *subscription.Topic) time.Duration {
		kept, _ := r.of(topic)
		return kept
	}
	for _, alike := range lifecycle.GroupBy(topics, kept) {
		cutoff := bson.NewDateTimeFromTime(r.ServerNow().Add(-kept(alike[0])))
		err = errors.Join(err, r.deleteFinishedBy(cutoff, subscription.FilterOf(alike)))
	}
	return err
}

// deleteFinishedBy pages through the deliveries that seem to be past their retention. It gives up
// once a whole retentionPage of them has to stay.
func (r *Retention) deleteFinishedBy(cutoff bson.DateTime, topics lifecycle.Topics) error {
	limit := r.Sizes.Of(sizes.ExpiryPage, retentionPage)
	var staying []string
	for {
		reply, err := r.Run(r.Context, r.commands.PastRetention(topics, cutoff, staying, limit))
		if len(reply.Documents) == 0 {
			return err
		}
		page := lifecycle.DecodeDeliveries(reply.Documents)
		over, err := r.whichAreOver(page, lifecycle.DecodeNow(reply.Documents[0]), reply.Time)
		if err != nil {
			return err
		}
		for _, delivery := range page {
			if !over[delivery.ID] {
				staying = append(staying, delivery.ID)
			}
		}
		page = slices.DeleteFunc(page, func(delivery lifecycle.Delivery) bool { return !over[delivery.ID] })
		if err := r.delete(page); err != nil || r.Closing || len(reply.Documents) < limit || len(staying) >= retentionPage {
			return err
		}
		r.Sizes.CrossedIf(sizes.ExpiryPage, true)
	}
}

// whichAreOver returns the IDs of those deliveries that meet the three conditions. They were read
// at the given times of the database's clock and of the cluster.
func (r *Retention) whichAreOver(page []lifecycle.Delivery, now bson.DateTime, asOf bson.Timestamp) (map[string]bool, error) {
	reply, err := r.Run(r.Context, r.commands.EventsOfFinished(page, asOf))
	if err != nil {
		return nil, err
	}
	events := lifecycle.DecodeJoined(reply.Documents).Events
	if !asOf.IsZero() { // the fast path's deadline is by the clock, and the audit's by cluster time
		now = min(now, bson.DateTime(asOf.T)*1000)
	}
	over := map[string]bool{}
	for _, delivery := range page {
		event := events[delivery.EventID]
		if event != nil && event.Sequence.After(delivery.EventPosition().Sequence) {
			delivery.Restamped = event.Sequence
		}
		switch at, ends := r.endOf(delivery); {
		case event != nil && event.Marked:
		case !r.isPassed(delivery):
			r.unpassed = append(r.unpassed, delivery)
		default:
			over[delivery.ID] = ends && at <= now
		}
	}
	return over, nil
}

func (r *Retention) delete(deliveries []lifecycle.Delivery) error {
	for _, alike := range lifecycle.GroupBy(deliveries, func(d lifecycle.Delivery) int64 { return d.RetriedAfter }) {
		for batch := range sizes.Chunk(r.Sizes, sizes.ExpiryBatch, retentionPage, alike) {
			_, err := r.Run(r.Context, r.commands.DeleteAttempts(batch))
			if err == nil {
				_, err = r.Run(r.Context, r.commands.DeleteDeliveries(batch))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// ExpireLeftover sets the expiry of an attempt whose delivery has ended or is gone (the zero
// value). The write also matches the delivery's other attempts, so it uses the delivery's date.
func (r *Retention) ExpireLeftover(ctx context.Context, attempt lifecycle.Attempt, delivery lifecycle.Delivery) error {
	delivery.RetriedAfter = max(delivery.RetriedAfter, attempt.RetriedAfter)
	if delivery.ID == "" {
		delivery.ID, delivery.Topic, delivery.EndedAt = attempt.DeliveryID, attempt.Topic, attempt.EndedAt
	}
	return r.date(ctx, delivery)
}

// date leaves a write that has failed to the next round, since no query would find its attempt.
func (r *Retention) date(ctx context.Context, delivery lifecycle.Delivery) error {
	at, ends := r.endOf(delivery)
	if !ends {
		return nil
	}
	_, err := r.Run(ctx, r.commands.ExpireLeftover(delivery, at))
	if err != nil && len(r.undated) < maxUndated {
		r.undated = append(r.undated, delivery)
	}
	return err
}
