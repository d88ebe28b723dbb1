package subscription

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A group that replaces another gets exactly the events that the other has not finished. Once the
// old group is paused and idle, that set no longer changes. So replicas can take over concurrently,
// and after a crash the next one starts over. See lifecycle/handover.go for the writes.

const (
	// pollsToObey is how many poll intervals the old group's replicas get to see the pause.
	pollsToObey = 2
	// handoverCheck is how often a takeover that waits checks the old group, and for Close.
	handoverCheck = 250 * time.Millisecond
)

// handover is one takeover of a topic.
type handover struct {
	*Registry
	topic, group string              // group is the old one
	commands     *lifecycle.Commands // of the old group
	policy       lifecycle.Policy    // of the new group
	old          lifecycle.Subscription
	asOf         bson.Timestamp     // of the last reply
	dueDates     lifecycle.DueDates // for the new subscription
}

// takeOver pauses the old group, copies its unfinished deliveries, and sets the cursors, the
// skipped events and the due dates of the new subscription.
func (r *Registry) takeOver(ctx context.Context, topic, group string, created *lifecycle.Subscription) error {
	h := &handover{Registry: r, topic: topic, group: group, commands: r.Commands.OfGroup(group), policy: created.Policy}
	if err := h.retire(ctx); err != nil {
		return err
	}
	if h.old.ID == "" {
		return h.requireNoEvents(ctx)
	}
	oldPoll := cmp.Or(h.old.PollInterval, max(h.PollInterval, lifecycle.DefaultPollInterval))
	if err := h.awaitIdle(ctx, pollsToObey*oldPoll); err != nil {
		return err
	}
	if _, err := r.confirmStamps(ctx, topic); err != nil { // no skip list hides a marked event
		return err
	}
	if err := h.discardStale(ctx); err != nil {
		return err
	}
	start := h.old.Successor
	h.dueDates = lifecycle.DueDates{}
	for _, event := range h.old.DueDates.Events() { // the old group may not have discovered these yet
		if !h.cursor(event.Sequence.IsZero()).Passed(event) {
			h.dueDates[event.EventID] = h.old.DueDates[event.EventID]
		}
	}
	if err := h.inherit(ctx); err != nil {
		return err
	}
	created.Predecessors, created.DueDates = h.old.Lineage(group), h.dueDates
	created.Cursor, created.LegacyCursor, created.Skipped = start.Cursor, start.LegacyCursor, start.Skipped
	for _, legacy := range []bool{true, false} {
		finished, err := h.finishedAfterCursor(ctx, legacy)
		if err != nil {
			return err
		}
		slices.Reverse(finished) // newest first
		created.Skipped = append(finished, created.Skipped...)
	}
	if err := h.refuseWhatStaysBehind(ctx); err != nil {
		return err
	}
	return h.requireStillRetired(ctx)
}

// refuseWhatStaysBehind fails if the old group has work that no takeover can move. It runs before
// the pause, so that the old group is not stopped in vain. It runs again after the copy, since a
// handler can fail until then, and Pulse ignores the pause.
func (h *handover) refuseWhatStaysBehind(ctx context.Context) error {
	switch {
	case h.old.Policy.ByKey:
		return h.refuseHeldKeys(ctx)
	case h.old.Policy.Retention == 0: // Pulse has stored the subscription
		return h.refuseNewerPulse(ctx, h.topic, "SubscribeOptions.Replaces", h.group)
	}
	return nil
}

// refuseHeldKeys fails if a failure holds an ordering key in the old group. Failures stay behind,
// so the new group would run the events that wait for them.
//
// A delivery is still pending between its last failure and the write that ends it. The pending ones
// are read first, so one that ends meanwhile is among the failed ones.
func (h *handover) refuseHeldKeys(ctx context.Context) error {
	held := h.refuse("a group in which no failure holds an ordering key of topic " + h.topic +
		"; resume it if it is paused, and retry or dismiss those first")
	err := h.eachPendingPage(ctx, h.commands, func(pending []lifecycle.Delivery) error {
		found, err := h.read(ctx, h.commands.LastAttempts(pending))
		if h.old.Policy.AnyIsAboutToFail(pending, found) {
			return held
		}
		return err
	})
	if err != nil {
		return err
	}
	found, err := h.read(ctx, h.commands.FindProgress(h.topic, true))
	if len(found) > 0 && len(lifecycle.DecodeProgress(found[0]).Failed) > 0 {
		return held
	}
	return err
}

// requireStillRetired fails if an operator has rolled back during the takeover: what it has read
// of the old group is then out of date.
func (h *handover) requireStillRetired(ctx context.Context) error {
	found, err := h.read(ctx, h.commands.FindSubscription(h.topic))
	if len(found) == 0 {
		return err
	}
	if now := lifecycle.DecodeSubscription(found[0]); !reflect.DeepEqual(now.Successor, h.old.Successor) {
		return fmt.Errorf("fencepost: group %s was resumed while group %s took over topic %s", h.group, h.Group, h.topic)
	}
	return nil
}

// discardStale deletes the copies that an interrupted takeover has left, as far as the old group
// has finished their events since, after a rollback. The others are still right, and a concurrent
// takeover may rely on them.
func (h *handover) discardStale(ctx context.Context) error {
	return h.eachPendingPage(ctx, h.Commands, func(copies []lifecycle.Delivery) error {
		finished, err := h.finishedAmong(ctx, lifecycle.Map(copies, func(d lifecycle.Delivery) string { return d.EventID }))
		stale := slices.DeleteFunc(copies, func(d lifecycle.Delivery) bool {
			if done, known := finished[d.EventID]; known {
				return !done
			}
			return !h.cursor(d.Legacy).Passed(d.EventPosition()) // otherwise its history has expired
		})
		if err != nil || len(stale) == 0 {
			return err
		}
		if completed, err := h.read(ctx, h.Commands.FindSubscription(h.topic)); len(completed) > 0 || err != nil {
			return err
		}
		_, err = h.Run(ctx, h.Commands.DiscardCopies(stale))
		return err
	})
}

// eachPendingPage visits a group's pending deliveries of the topic.
func (h *handover) eachPendingPage(ctx context.Context, of *lifecycle.Commands, visit func([]lifecycle.Delivery) error) error {
	limit := h.Sizes.Of(sizes.TakeoverPendingPage, h.DiscoveryBatch)
	page := lifecycle.PendingPage{Topics: lifecycle.NewTopics([]string{h.topic}), Limit: limit}
	for {
		found, err := h.read(ctx, of.PendingDeliveries(page))
		if len(found) == 0 {
			return err
		}
		h.Sizes.CrossedIf(sizes.TakeoverPendingPage, page.After != "")
		pending := lifecycle.DecodeDeliveries(found)
		page.After = pending[len(pending)-1].EventID
		if err := visit(pending); err != nil || len(found) < page.Limit {
			return err
		}
	}
}

// checkReplaced is for a group that is subscribed already, and so takes nothing over. After a
// rollback the old group runs again, and a second deploy would silently double every event.
func (r *Registry) checkReplaced(ctx context.Context, topic, group string, own lifecycle.Subscription) error {
	find := r.Commands.OfGroup(group).FindSubscription(topic)
	find.Point = protocol.SubscriptionHandover
	found, err := r.FindOne(ctx, find)
	switch old := lifecycle.DecodeSubscription(found); {
	case own.Paused && own.Successor.Group == group:
		r.Log(slog.LevelWarn, "fencepost: Replaces has no effect, and this group stays paused, since the group that it "+
			"names has replaced it; resume this group to roll back, or stop and remove it to take over again",
			slog.String("topic", topic), slog.String("replaces", group))
	case found != nil && !old.Paused:
		r.Log(slog.LevelWarn, "fencepost: Replaces has no effect, since this group is subscribed already, and the old "+
			"group is not paused: both get every event; to take over again, stop and remove this group first",
			slog.String("topic", topic), slog.String("replaces", group))
	}
	return err
}

// read runs a query that sees all that the earlier commands saw.
func (h *handover) read(ctx context.Context, query store.Command) ([]bson.D, error) {
	if h.Closing {
		return nil, process.ErrClosed
	}
	query.Point, query.After = protocol.SubscriptionHandover, h.asOf
	reply, err := h.Run(ctx, query)
	if reply.Time.After(h.asOf) {
		h.asOf = reply.Time
	}
	return reply.Documents, err
}

func (h *handover) refuse(allowed string) error {
	return h.Invalid("SubscribeOptions.Replaces", h.group, allowed)
}

// retire leaves the old subscription in h.old, paused and with this group as its successor. If
// there is none, it leaves the zero value.
func (h *handover) retire(ctx context.Context) error {
	for range maxAgreeTries {
		found, err := h.read(ctx, h.commands.FindSubscription(h.topic))
		if len(found) == 0 {
			h.old = lifecycle.Subscription{}
			return err
		}
		h.old = lifecycle.DecodeSubscription(found[0])
		if err := h.refuseWhatStaysBehind(ctx); err != nil {
			return err
		}
		switch {
		case h.old.Removing:
			return h.refuse("a group that is not being removed")
		case h.old.Paused && h.old.Successor.Group == h.Group:
			return nil
		case h.old.Paused && h.old.Successor.Group != "":
			return h.refuse("group " + h.old.Successor.Group + ", which has already replaced it")
		}
		reply, err := h.Run(ctx, h.Commands.Retire(h.old, h.Group))
		if err != nil {
			return err
		}
		h.asOf = reply.Time
	}
	return fmt.Errorf("fencepost: group %s keeps being resumed while group %s replaces it", h.group, h.Group)
}

// requireNoEvents accepts a missing old group where that cannot skip or repeat anything, as in a
// new database. Elsewhere its name is probably misspelt.
func (h *handover) requireNoEvents(ctx context.Context) error {
	for _, legacy := range []bool{false, true} {
		found, err := h.read(ctx, h.commands.EventsAfter(legacy, h.topic, lifecycle.Position{}, 1))
		if err != nil {
			return err
		}
		if len(found) > 0 {
			return h.refuse("a group that is subscribed to topic " + h.topic + ", or none")
		}
	}
	return nil
}

// awaitIdle gives the old group's replicas time to obey the pause, and then waits until their
// handlers have ended or lost their leases.
func (h *handover) awaitIdle(ctx context.Context, toObey time.Duration) error {
	for obeyed := h.Now() + toObey; !h.Closing; {
		if h.Now() >= obeyed {
			if running, err := h.read(ctx, h.commands.RunningAttempts(h.topic)); len(running) == 0 {
				return err
			}
		}
		if err := h.Host.Sleep(ctx, min(handoverCheck, h.PollInterval)); err != nil {
			return fmt.Errorf("fencepost: group %s is paused, and has yet to finish its handlers: %w", h.group, err)
		}
	}
	return process.ErrClosed
}

// inherit copies the unfinished deliveries that precede the cursors. Discovery finds the others, in
// their order.
func (h *handover) inherit(ctx context.Context) error {
	return h.eachPendingPage(ctx, h.commands, func(pending []lifecycle.Delivery) error {
		copies, err := h.copiesOf(ctx, pending)
		if err != nil || len(copies) == 0 {
			return err
		}
		return h.store(ctx, copies)
	})
}

// copiesOf returns the new group's deliveries for those of the old one's that precede the cursors.
// Each stays due when it was. Of the others it notes the due dates that discovery cannot know.
func (h *handover) copiesOf(ctx context.Context, pending []lifecycle.Delivery) (copies []lifecycle.Delivery, err error) {
	due, err := h.unfinished(ctx, pending)
	if err != nil {
		return nil, err
	}
	ids := lifecycle.Map(pending, func(d lifecycle.Delivery) string { return d.EventID })
	old := map[string]lifecycle.Delivery{}
	for _, delivery := range pending {
		old[delivery.EventID] = delivery
	}
	events, err := h.read(ctx, h.commands.EventsByID(false, ids))
	for _, event := range lifecycle.DecodeEvents(events) {
		first := event.Position()
		if !event.Legacy() {
			first.Sequence = event.OrderKey()
		}
		next, unfinished := due[event.ID]
		delivery := old[event.ID]
		event.Inherited = delivery.InheritedFailure(next.Error)
		at := cmp.Or(next.DueAt, delivery.NotBefore)
		if delivery.NotBefore == 0 { // Pulse creates deliveries without their events' delays
			at = max(at, event.NotBefore)
		}
		delete(h.dueDates, event.ID)
		switch {
		case !unfinished:
		case h.cursor(event.Legacy()).Passed(first):
			event.NotBefore = at
			inherited := h.policy.NewDelivery(h.Host.NewID(), event)
			inherited.KeyGroup = delivery.KeyGroup
			copies = append(copies, inherited)
		case at != event.NotBefore && h.mayBeAhead(max(at, event.NotBefore)):
			h.dueDates[event.ID] = lifecycle.DueDate{Event: event.Position(), At: at, Inherited: event.Inherited}
		}
	}
	return copies, err
}

// mayBeAhead reports whether the database's clock may not have reached a date. The estimate of that
// clock can be ahead by a slow round trip, or by far more if the clock was set back.
func (h *handover) mayBeAhead(date bson.DateTime) bool {
	const margin = time.Second
	withMargin := date.Time().Add(margin)
	return withMargin.After(h.ServerNow()) || withMargin.After(h.Host.Now())
}

func (h *handover) cursor(legacy bool) lifecycle.Position {
	if legacy {
		return h.old.Successor.LegacyCursor
	}
	return h.old.Successor.Cursor
}

// store creates deliveries, unless another replica has completed the takeover. The group's history
// is kept for a retention from then on, so the deadline keeps a paused process from creating a
// delivery again that has ended and expired.
func (h *handover) store(ctx context.Context, deliveries []lifecycle.Delivery) error {
	kept := h.HistoryRetention
	if kept < 0 {
		kept = lifecycle.MaxDuration
	}
	deadline := lifecycle.After(bson.NewDateTimeFromTime(h.ServerNow()), kept)
	if completed, err := h.read(ctx, h.Commands.FindSubscription(h.topic)); len(completed) > 0 || err != nil {
		return err
	}
	switch _, err := h.Run(ctx, h.Commands.Inherit(deliveries, deadline)); {
	case lifecycle.MissedDeadline(err):
		return fmt.Errorf("fencepost: copying the deliveries of group %s took longer than HistoryRetention", h.group)
	case !store.IsDuplicateKey(err):
		return err
	}
	return nil
}

// finishedAfterCursor lists the events after a cursor that the old group has finished.
// Discovery skips them.
func (h *handover) finishedAfterCursor(ctx context.Context, legacy bool) (finished []lifecycle.Position, err error) {
	limit := h.Sizes.Of(sizes.TakeoverEventPage, indexPages*h.DiscoveryBatch)
	for after := h.cursor(legacy); ; {
		found, err := h.read(ctx, h.commands.EventsAfter(legacy, h.topic, after, limit))
		if len(found) == 0 {
			return finished, err
		}
		h.Sizes.CrossedIf(sizes.TakeoverEventPage, after != h.cursor(legacy))
		events := lifecycle.DecodeEvents(found)
		done, err := h.finishedAmong(ctx, lifecycle.Map(events, func(event lifecycle.Event) string { return event.ID }))
		for _, event := range events {
			after = event.Position()
			if done[event.ID] {
				finished = append(finished, after)
			}
		}
		if err != nil || len(found) < limit {
			return finished, err
		}
	}
}

func (h *handover) finishedAmong(ctx context.Context, events []string) (map[string]bool, error) {
	query := h.commands.DeliveriesOfEvents(events)
	query.Projection = nil
	found, err := h.read(ctx, query)
	if err != nil {
		return nil, err
	}
	deliveries, finished := lifecycle.DecodeDeliveries(found), map[string]bool{}
	due, err := h.unfinished(ctx, deliveries)
	for _, delivery := range deliveries {
		_, unfinished := due[delivery.EventID]
		finished[delivery.EventID] = !unfinished
	}
	return finished, err
}

// unfinished returns, by event ID, the last attempts of the deliveries that the old group would
// still run. A pending one may only lack the write that ends it.
func (h *handover) unfinished(ctx context.Context, deliveries []lifecycle.Delivery) (map[string]lifecycle.Attempt, error) {
	pending := slices.DeleteFunc(slices.Clone(deliveries), func(d lifecycle.Delivery) bool { return d.Status != lifecycle.Pending })
	if len(pending) == 0 {
		return nil, nil
	}
	last, err := h.lastAttempts(ctx, pending)
	due := map[string]lifecycle.Attempt{}
	for _, delivery := range pending {
		switch attempt := last[delivery.ID]; {
		case delivery.RetriedAfter > 0 && attempt.Number <= delivery.RetriedAfter: // its next attempt is missing
			due[delivery.EventID] = lifecycle.Attempt{DueAt: delivery.UpdatedAt, Error: attempt.Error}
		case attempt.Number == 0 || h.old.Policy.Unfinished(attempt):
			due[delivery.EventID] = attempt
		}
	}
	return due, err
}

// lastAttempts returns the latest attempts by delivery ID, once none has a live lease. A slow
// worker can still claim one after the group was idle, and then run it, or see the pause and
// release it. A lease that outlasts a wait for the group to be idle has expired.
func (h *handover) lastAttempts(ctx context.Context, pending []lifecycle.Delivery) (map[string]lifecycle.Attempt, error) {
	var before map[string]lifecycle.Attempt
	for {
		found, err := h.read(ctx, h.commands.LastAttempts(pending))
		last := map[string]lifecycle.Attempt{}
		for _, attempt := range lifecycle.DecodeAttempts(found) {
			if attempt.Status == lifecycle.Pending { // a retry takes along the error that it follows
				attempt.Error = last[attempt.DeliveryID].Error
			}
			last[attempt.DeliveryID] = attempt
		}
		claimed := slices.ContainsFunc(pending, func(d lifecycle.Delivery) bool {
			attempt := last[d.ID]
			return attempt.Status == lifecycle.Pending && attempt.LockToken != "" && attempt.LockToken != before[d.ID].LockToken
		})
		if err != nil || !claimed {
			return last, err
		}
		if err := h.awaitIdle(ctx, 0); err != nil {
			return nil, err
		}
		before = last
	}
}
