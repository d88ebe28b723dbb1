package subscription

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/publisher"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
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

// maxOmitted bounds the count of the events that a new group omits.
const maxOmitted = 100_000

// start sets the cursors and the skipped events of a new subscription, and returns how many stored
// events it omits. At Latest, those are all that exist.
func (r *Registry) start(ctx context.Context, topic string, byDefault bool, created *lifecycle.Subscription) (omitted int, err error) {
	var now bson.Timestamp
	var upTo lifecycle.Position
	if byDefault {
		now, upTo, err = r.defaultStart(ctx, topic)
		if upTo == (lifecycle.Position{}) {
			return 0, err
		}
	} else {
		now, err = r.confirmStamps(ctx, topic)
	}
	if err == nil {
		err = r.startAfter(ctx, topic, now, upTo, created)
	}
	if err != nil || created.Cursor.Sequence.IsZero() {
		return len(created.Skipped), err
	}
	reply, err := r.Run(ctx, r.Commands.CountEventsUpTo(topic, created.Cursor.Sequence, maxOmitted))
	for _, count := range reply.Documents {
		omitted = int(document.Integer(document.Get(count, "n")))
	}
	return omitted + len(created.Skipped), err
}

// defaultStart returns the cluster time, and the position up to which a new group omits events, or
// zero for none. It gives the same position to all groups of one deploy, whichever starts first:
//
//   - If the topic has no older group, they get the events that no removed group has had.
//   - Otherwise they get the events from the first one's start on.
//
// In both cases it is no later than the start of any group within the last DeployWindow, since
// that group may have joined the previous deploy just before its end.
func (r *Registry) defaultStart(ctx context.Context, topic string) (now bson.Timestamp, upTo lifecycle.Position, err error) {
	reply, err := r.Run(ctx, r.Commands.GroupsOf([]string{topic}, r.ClusterTime))
	groups, removed := lifecycle.DecodeGroups(reply.Documents)
	deployed := bson.NewDateTimeFromTime(r.ServerNow().Add(-protocol.DeployWindow))
	recent := firstStartSince(groups, deployed)
	if !recent.IsZero() && recent.Before(removed) {
		removed = recent
	}
	if !removed.IsZero() {
		upTo = lifecycle.Position{Sequence: removed, CreatedAt: bson.DateTime(removed.T) * 1000}
	}
	if err != nil || !slices.ContainsFunc(groups, func(s lifecycle.Subscription) bool { return s.CreatedAt <= deployed }) {
		return reply.Time, upTo, err
	}
	if _, err := r.confirmStamps(ctx, topic); err != nil {
		return now, upTo, err
	}
	reply, err = r.Run(ctx, r.Commands.ProposeStart(topic, recent, deployed))
	if err != nil && !store.IsDuplicateKey(err) {
		return now, upTo, err
	}
	reply, err = r.Run(ctx, r.Commands.FindStart(topic, reply.Time))
	if len(reply.Documents) == 0 {
		return now, upTo, cmp.Or(err, fmt.Errorf("fencepost: the start of topic %s vanished while it was stored", topic))
	}
	if agreed := lifecycle.DecodeEvent(reply.Documents[0]); agreed.Sequence.After(removed) {
		upTo = lifecycle.Position{Sequence: agreed.Sequence, CreatedAt: agreed.CreatedAt}
		if agreed.Sequence.I == 0 { // no stamp of the server, but a result of firstStartSince
			upTo.CreatedAt = bson.DateTime(agreed.Sequence.T) * 1000
		}
	}
	return reply.Time, upTo, nil
}

// firstStartSince returns the second in which the first group after the given time has subscribed,
// or zero if none has.
func firstStartSince(groups []lifecycle.Subscription, since bson.DateTime) (first bson.Timestamp) {
	for _, s := range groups {
		if second := uint32(s.CreatedAt / 1000); s.CreatedAt > since && !s.Removing {
			first.T = min(second, cmp.Or(first.T, second))
		}
	}
	return first
}

// logOmitted warns if the group has not asked to omit events.
func (r *Registry) logOmitted(topic string, events int, byDefault bool) {
	if events == 0 {
		return
	}
	level := slog.LevelInfo
	if byDefault {
		level = slog.LevelWarn
	}
	r.Log(level, "fencepost: the new group omits the topic's stored events; OffsetReset Earliest would include them",
		slog.String("topic", topic), slog.Int("events", events))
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
