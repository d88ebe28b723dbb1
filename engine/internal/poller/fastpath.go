package poller

import (
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
)

// An isolated event takes a fast path to an idle worker of this process: a scan that reads its
// data, the creation of its delivery, and the creation of its first attempt, already leased. That
// is three round trips. The usual path, which is cheaper for many events, takes six.
//
// The fast path needs no discovery lease. That lease keeps processes from materializing the same
// backlog, and it ends before retention can remove what its holder creates. A few events are no
// backlog, and lifecycle.FastPathDeadline ends early enough too.

func (p *port) FreeWorkers() int {
	if !p.fastPath || p.topic.Paused {
		return 0
	}
	return min(p.workerHints.Free(), p.topic.MaxConcurrency-p.topic.Running)
}

func (p *port) Start(events []lifecycle.Event) (int, bool, error) {
	if slices.ContainsFunc(events, p.topic.DueDates.Has) { // it would start them at once
		return 0, false, nil
	}
	needsKeeping := func(event lifecycle.Event) bool {
		return event.MayGoBy(lifecycle.KeptFor(lifecycle.FastPathDeadline(event.Sequence)))
	}
	if slices.ContainsFunc(events, needsKeeping) {
		return 0, false, nil
	}
	created, err := p.createInSlots(events)
	offerErr := p.offer(events, created)
	if errors.Is(err, errTooLate) {
		return len(created), false, offerErr
	}
	err = errors.Join(err, offerErr)
	if err == nil {
		p.adaptNoticeDelay(len(created) > 0)
	}
	return len(created), true, err
}

// createInSlots creates the deliveries, and reserves one of the topic's concurrency slots for each.
func (p *port) createInSlots(events []lifecycle.Event) (created []lifecycle.Delivery, err error) {
	p.topic.Running += len(events)                                                // before the command yields the turn
	defer func() { p.workerHints.FreeSlots(p.topic, len(events)-len(created)) }() // also if the store panics
	deadline := lifecycle.FastPathDeadline(events[0].Sequence)
	return p.createDeliveries(p.Commands.UpsertDeliveries, events, lifecycle.ServerTime, deadline)
}

// offer hands deliveries to the workers that are still idle. The rest get claimable attempts.
func (p *port) offer(events []lifecycle.Event, created []lifecycle.Delivery) error {
	offered := min(len(created), max(0, p.workerHints.Free()))
	for _, delivery := range created[:offered] {
		i := slices.IndexFunc(events, func(event lifecycle.Event) bool { return event.ID == delivery.EventID })
		p.workerHints.Offer(&wakeup.Offer{Topic: p.topic, Delivery: delivery, Event: events[i]})
	}
	p.workerHints.FreeSlots(p.topic, len(created)-offered)
	// Cluster time may be far ahead of real time.
	now := min(bson.DateTime(events[0].Sequence.T)*1000, bson.NewDateTimeFromTime(p.Host.Now()))
	return p.maintenance.Start(p.Context, created[offered:], now)
}
