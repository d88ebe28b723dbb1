package subscription

import (
	"cmp"
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/publisher"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A group that starts at Latest gets the events that become visible after its start. The newest
// stamp cannot serve as the boundary: an event with an earlier stamp may become visible later. So
// the cursor starts behind the visibility window, like every cursor. The subscription lists the
// events within the window that already exist, and processes skip them until the cursor has passed
// them.

const (
	// maxSkipped limits the skip list to the newest events. Older events within the window are
	// delivered, since a cursor placed among them could pass an event that is not visible yet.
	maxSkipped = 10_000
	// confirmPage is how many marked events are confirmed at once.
	confirmPage = 1000
)

// startAtLatest sets the cursors and the skipped events of a new subscription.
func (r *Registry) startAtLatest(ctx context.Context, topic string, created *lifecycle.Subscription) error {
	now, err := r.confirmStamps(ctx, topic)
	if err != nil {
		return err
	}
	positions := func(query store.Command) ([]lifecycle.Position, error) {
		query.After = now
		reply, err := r.Run(ctx, query)
		return lifecycle.Map(lifecycle.DecodeEvents(reply.Documents), lifecycle.Event.Position), err
	}
	window := discovery.WindowStart(now, r.LegacyWindow)
	for _, cursor := range []*lifecycle.Position{&created.LegacyCursor, &created.Cursor} {
		legacy := cursor == &created.LegacyCursor
		recent, err := positions(r.Commands.NewestEventsFrom(legacy, topic, window, maxSkipped))
		if err != nil {
			return err
		}
		created.Skipped = append(created.Skipped, recent...)
		last, err := positions(r.Commands.NewestEventBefore(legacy, topic, window))
		if err != nil {
			return err
		}
		if len(last) > 0 {
			*cursor = last[0]
		}
	}
	return nil
}

// confirmStamps confirms the stamps of the topic's existing marked events, so that none is
// restamped later and taken for new. Other processes may do the same concurrently. It returns the
// cluster time.
func (r *Registry) confirmStamps(ctx context.Context, topic string) (bson.Timestamp, error) {
	stamper := publisher.Stamper{
		Process: r.Process, Send: func(command store.Command) (store.Reply, error) { return r.Run(ctx, command) },
	}
	var start *bson.Timestamp // later events are new to the group
	var clock discovery.Clock // kept across pages, or rival subscribers would restamp for ever
	limit := r.Sizes.Of(sizes.ConfirmPage, confirmPage)
	for {
		sent := r.Now()
		reply, err := r.Run(ctx, r.Commands.EventsToConfirm(topic, start, limit))
		r.Sizes.CrossedIf(sizes.ConfirmPage, start != nil && len(reply.Documents) == limit)
		if err == nil {
			clock.Observe(reply.Time, sent, r.Now())
			err = discovery.ConfirmStamps(stamper, lifecycle.DecodeEvents(reply.Documents), &clock)
		}
		start = cmp.Or(start, &reply.Time)
		switch {
		case errors.Is(err, discovery.ErrRestamped): // by another process, which will confirm them
		case err != nil || len(reply.Documents) < limit:
			return reply.Time, err
		}
	}
}
