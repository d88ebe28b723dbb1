package executor

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/engine/store"
)

func (e *Executor) newExecution(topic *subscription.Topic, owner string, order *lease.Lease) *execution {
	return &execution{Executor: e, topic: topic, owner: owner, order: order}
}

// newClaim gives x a token and a deadline.
func (x *execution) newClaim() lifecycle.Claim {
	x.token, x.signal = x.Host.NewID(), x.Host.NewSignal()
	x.deadline = lease.Deadline(x.Now(), x.LockTimeout)
	if x.order != nil {
		x.deadline = min(x.deadline, x.order.Deadline)
	}
	owner := x.owner
	if x.topic.Predecessors != nil {
		owner = lifecycle.RecordingKeys(owner)
	}
	return lifecycle.Claim{Owner: owner, Token: x.token, OrderEnds: x.orderEnds(), NoSuspect: x.hasSuspect}
}

func (x *execution) orderEnds() bson.DateTime {
	if x.order == nil {
		return 0
	}
	return x.order.Ends
}

func (x *execution) held() lifecycle.Held {
	return lifecycle.Held{Attempt: x.attempt.ID, Token: x.token}
}

// claim sends the claim of a single attempt. It returns x if that may run, and otherwise nil.
func (x *execution) claim(command store.Command) (*execution, error) {
	reply, err := x.Run(x.Context, x.beforeDeadline(command, x.deadline))
	if lifecycle.MissedDeadline(err) || store.IsDuplicateKey(err) { // reconciliation creates the attempt
		x.hints.Wake(x.topic)
		return nil, nil
	}
	if err != nil {
		x.Report(x.leases.ReleaseAfterError(x.Context, x.topic, err, x.sendRelease))
		return nil, err
	}
	if reply.Document != nil {
		x.attempt = lifecycle.DecodeAttempt(reply.Document)
	} else if reply.Matched == 0 {
		return nil, nil
	}
	x.hints.CountClaim()
	if x.event == nil { // unless it was prefetched, or is on the fast path
		query := x.Commands.ReadClaimed([]lifecycle.Attempt{x.attempt}, "", reply.Time)
		found, err := x.Run(x.Context, x.beforeDeadline(query, x.deadline))
		if err != nil {
			x.release() // a failing database is not the handler's failure
			return nil, err
		}
		x.attach(lifecycle.DecodeJoined(found.Documents))
	}
	return x.admit()
}

func (x *execution) attach(found lifecycle.Joined) {
	x.delivery, x.event = found.Deliveries[x.attempt.DeliveryID], found.Events[x.attempt.EventID]
	x.hasRival = x.attempt.HasRival(x.token, found.Attempts)
}

// admit is the last check of every claim: this process must still want the attempt, and its
// delivery must be pending. If not, it releases or ends the attempt and returns nil. A suspect
// attempt that is admitted keeps other suspects out until run returns.
func (x *execution) admit() (*execution, error) {
	switch {
	case !x.wants(x.topic):
		x.release()
		return nil, nil
	case x.delivery.Status != lifecycle.Pending: // or gone
		return nil, x.endLeftover()
	case x.hasRival:
		return nil, x.leases.ReleaseOrRetry(x.Context, x.topic, x.giveWay)
	case x.attempt.Suspect && x.hasSuspect: // two claims have raced
		x.release()
		x.hints.Wake(x.topic) // for its other attempts
		return nil, nil
	case x.attempt.Suspect:
		x.hasSuspect = true
	}
	return x, nil
}

func (e *Executor) wants(topic *subscription.Topic) bool {
	return topic.Subscribed && !topic.Paused && !e.Closing
}

// release makes the attempt claimable again without running it. This does not use up a retry.
func (x *execution) release() { x.Report(x.leases.ReleaseOrRetry(x.Context, x.topic, x.sendRelease)) }

func (x *execution) sendRelease(ctx context.Context) (held bool, err error) {
	reply, err := x.Run(ctx, x.Commands.Release(x.topic.Name, x.held()))
	return reply.Matched > 0, err
}

// giveWay releases an attempt while another of its ordering key is leased. The wait is random,
// since both may give way.
func (x *execution) giveWay(ctx context.Context) (held bool, err error) {
	delay := max(process.MinPause, x.PollInterval/1024*time.Duration(lifecycle.Hash(x.token+x.attempt.ID)%1024))
	reply, err := x.Run(ctx, x.Commands.GiveWay(x.held(), delay))
	x.pollerHints.RetryDueIn(delay, x.topic)
	x.hints.Wake(x.topic) // for its other keys
	return reply.Matched > 0, err
}

// claimOffer creates the first attempt of an event on the fast path. If that fails, reconciliation
// creates it, unless it exists.
func (e *Executor) claimOffer(offer *wakeup.Offer, owner string) (x *execution, err error) {
	defer func() {
		if x == nil {
			e.hints.FreeSlots(offer.Topic, 1)
		}
	}()
	first := e.newExecution(offer.Topic, owner, nil)
	first.delivery = offer.Delivery
	if offer.Event.Whole {
		first.event = &offer.Event
	}
	return first.claim(e.Commands.CreateClaimed(e.Host.NewID(), offer.Delivery, offer.Event.Sequence, first.newClaim()))
}
