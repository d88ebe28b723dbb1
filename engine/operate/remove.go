package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// removeBatch is how many documents one command deletes.
	removeBatch = 1000
	// recentlyActive is for how long a cursor's move suggests that a replica still runs.
	recentlyActive = 5 * time.Minute
)

// Remove deletes a group's subscription to a topic, with its deliveries and their attempts. Events
// stay, but a later group does not get them by default. It cannot be undone. The topic must be
// paused, as it is once another group has replaced it.
//
// Of a group whose takeover was interrupted and rolled back, it deletes the copied deliveries,
// and changes nothing if there are none.
//
// Stop or unsubscribe the group's replicas first: a subscribed one stores the subscription again,
// and resumes it. After an error, call it again; no replica completes this action.
func (c *Client) Remove(ctx context.Context, scope Scope, request Request) (r Result, err error) {
	if err := c.checkAction(ctx, request); err != nil {
		return r, err
	}
	if request.Revision != "" {
		return r, errRevisionOfMany
	}
	s, err := c.subscription(ctx, scope)
	if errors.Is(err, ErrNotFound) {
		return c.removeCopies(ctx, scope, request, err)
	}
	if err == nil {
		err = c.checkUnlocked(ctx, s)
	}
	if err == nil && !s.Removing {
		err = c.checkRemove(ctx, s, &r)
	}
	if err == nil && !request.DryRun {
		if guard := guardOf(ctx); guard != nil {
			err = c.removeUnderGuard(ctx, guard, s, request)
		} else {
			err = c.remove(ctx, s, request)
		}
	}
	if err == nil {
		r.Changed = 1
	}
	return r, err
}

func (c *Client) checkRemove(ctx context.Context, s subscription, r *Result) error {
	if !s.Paused {
		return refused("%s is not paused; pause it, and stop its replicas", s.describe())
	}
	t, err := c.status(ctx, s)
	if err != nil {
		return err
	}
	if t.Running > 0 {
		return refused("%s has running handlers; stop its replicas, and wait until their leases have expired", s.describe())
	}
	if s.Successor.Group != "" {
		if exists, err := c.isSubscribed(ctx, Scope{s.Successor.Group, s.Topic}); err != nil {
			return err
		} else if !exists {
			return refused("group %q has yet to take over from %s; start it, or resume and pause this one",
				s.Successor.Group, s.describe())
		}
		if err := c.warnOfLateRetries(ctx, s, r); err != nil {
			return err
		}
	} else if n := t.Undiscovered + t.Queued + t.Abandoned + t.Retrying; n > 0 {
		r.warn(s, fmt.Sprintf("has unfinished events (%d), which it will never handle", n))
	}
	if t.Failed > 0 {
		r.warn(s, fmt.Sprintf("has failed deliveries (%d), which can then no longer be retried", t.Failed))
	}
	if s.Now.Sub(s.UpdatedAt) < recentlyActive {
		r.warn(s, "was active at "+s.UpdatedAt.UTC().Format(time.RFC3339)+
			": a replica that still runs would store it again, and handle its events")
	}
	return nil
}

// remove first marks the subscription, so that nobody resumes or replaces a group that has lost
// part of its history. It deletes the subscription last, so that it can be repeated.
func (c *Client) remove(ctx context.Context, s subscription, request Request) error {
	if !s.Removing {
		reply, err := c.write(ctx, store.Command{
			Point: protocol.RemoveBegin, Kind: store.Update, Collection: c.subscriptions,
			Filter: bson.D{is("_id", s.ID), lifecycle.CounterEquals(lifecycle.PauseRevision, s.Revision)},
			Pipeline: []bson.D{doc("$set", bson.D{
				is(lifecycle.Removing, true), is(lifecycle.PauseRevision, s.Revision+1), request.record("remove"),
			})},
		})
		if err != nil {
			return err
		}
		if reply.Matched == 0 {
			return refused("another operator has just changed %s", s.describe())
		}
	}
	if _, err := c.write(ctx, lifecycle.RecordRemoval(c.subscriptions, s.Group, s.Topic)); err != nil {
		return err
	}
	if _, err := c.write(ctx, lifecycle.RecordLastRemoval(c.subscriptions, s.Topic)); err != nil {
		return err
	}
	for _, collection := range []string{c.deliveries, c.history} { // replicas repair the reverse
		if err := c.deleteAll(ctx, s, collection); err != nil {
			return err
		}
	}
	_, err := c.write(ctx, store.Command{
		Point: protocol.RemoveEnd, Kind: store.Delete, Collection: c.subscriptions, Filter: doc("_id", s.ID),
	})
	return err
}

// deleteAll deletes by ID, and only what it read while the subscription existed. So a delayed
// operator cannot touch a new group of the same name.
func (c *Client) deleteAll(ctx context.Context, s subscription, collection string) error {
	limit := int64(c.sizes.Of(sizes.RemoveBatch, removeBatch))
	for batches := 0; ; batches++ {
		found, err := read[position](ctx, c, store.Command{
			Collection: collection, Filter: s.match(), Projection: ascending("_id"), Limit: limit,
		})
		if len(found) == 0 {
			return err
		}
		c.sizes.CrossedIf(sizes.RemoveBatch, batches > 0)
		exists, err := read[position](ctx, c, store.Command{Collection: c.subscriptions, Filter: doc("_id", s.ID)})
		if len(exists) == 0 {
			return err
		}
		_, err = c.write(ctx, store.Command{
			Point: protocol.RemoveHistory, Kind: store.Delete, Collection: collection, Multi: true,
			Filter: bson.D{among("_id", found, func(p position) string { return p.ID })},
		})
		if err != nil {
			return err
		}
	}
}
