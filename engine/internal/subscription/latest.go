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
	"github.com/fencepost-sim/fencepost/internal/protocol"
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

// start sets the cursors and the skipped events of a new subscription. It begins after the events
// that exist. But with firstGetsAll, a topic's only group begins after those that a removed group
// has had, or else with the oldest.
func (r *Registry) start(ctx context.Context, topic string, firstGetsAll bool, created *lifecycle.Subscription) error {
	if firstGetsAll {
		reply, err := r.Run(ctx, r.Commands.GroupsOf([]string{topic}, r.ClusterTime))
		groups, removed := lifecycle.DecodeGroups(reply.Documents)
		switch {
		case err != nil:
			return err
		case len(groups) > 0:
		case removed.IsZero():
			return nil
		default:
			upTo := lifecycle.Position{Sequence: removed, CreatedAt: bson.DateTime(removed.T) * 1000}
			return r.startAfter(ctx, topic, reply.Time, upTo, created)
		}
	}
	now, err := r.confirmStamps(ctx, topic)
	if err != nil {
		return err
	}
	return r.startAfter(ctx, topic, now, lifecycle.Position{}, created)
}

// startAfter omits the events up to a position, or for the zero Position all that are visible now.
func (r *Registry) startAfter(ctx context.Context, topic string, now bson.Timestamp, upTo lifecycle.Position,
	created *lifecycle.Subscription) error {
	positions := func(query store.Command) ([]lifecycle.Position, error) {
		query.After = now
		reply, err := r.Run(ctx, query)
		return lifecycle.Map(lifecycle.DecodeEvents(reply.Documents), lifecycle.Event.Position), err
	}
	settled := cmp.Or(upTo.Sequence, now)
	if r.Standalone { // its window is measured in elapsed time
		settled.T = cmp.Or(settled.T, uint32(r.ServerNow().Unix())) - uint32(protocol.StuckWindow.Seconds())
	}
	window := discovery.WindowStart(settled, r.LegacyWindow)
	for _, cursor := range []*lifecycle.Position{&created.LegacyCursor, &created.Cursor} {
		legacy := cursor == &created.LegacyCursor
		recent, err := positions(r.Commands.NewestEventsFrom(legacy, topic, window, upTo, maxSkipped))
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
			r.Observe(&clock, reply, sent)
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
