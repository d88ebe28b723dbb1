package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A takeover stores the new group's subscription last. One that is interrupted leaves a pause in
// the old group's actions, and perhaps copied deliveries that belong to no subscription.

// successors lists the groups that have begun to replace this one, also before a rollback.
func (s subscription) successors() (groups []string) {
	for _, action := range s.Actions {
		if group, ok := lifecycle.SuccessorIn(action.By, action.Reason); ok && !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
	}
	return groups
}

func (c *Client) isSubscribed(ctx context.Context, scope Scope) (bool, error) {
	_, err := c.subscription(ctx, scope)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// warnOfCopies returns a warning for each unfinished takeover of s that has copied deliveries.
func (c *Client) warnOfCopies(ctx context.Context, s subscription) (warnings []string, err error) {
	for _, group := range s.successors() {
		successor := Scope{group, s.Topic}
		if finished, err := c.isSubscribed(ctx, successor); err != nil {
			return nil, err
		} else if finished {
			continue
		}
		copies, err := c.countPending(ctx, successor)
		if err != nil {
			return nil, err
		}
		if copies == 0 {
			continue
		}
		remedy := "was rolled back: remove that group"
		if s.Successor.Group == group {
			remedy = "has not finished: keep that group running, or stop it and resume this one"
		}
		warnings = append(warnings,
			fmt.Sprintf("has deliveries (%d) copied to group %q, whose takeover %s", copies, group, remedy))
	}
	return warnings, nil
}

// countPending counts the pending deliveries that meet the conditions, up to MaxCount.
func (c *Client) countPending(ctx context.Context, scope Scope, conditions ...bson.E) (int, error) {
	rows, err := read[statusRow](ctx, c, store.Command{Collection: c.deliveries, Pipeline: []bson.D{
		doc("$match", append(scope.match(is("status", statusPending)), conditions...)), doc("$limit", int32(MaxCount)),
		doc("$group", bson.D{is("_id", nil), is("count", doc("$sum", int32(1)))}),
	}})
	if len(rows) == 0 {
		return 0, err
	}
	return rows[0].Count, err
}

// warnOfLateRetries counts the deliveries of a replaced group that were reopened since the takeover
// began. Its other pending ones are the successor's now.
func (c *Client) warnOfLateRetries(ctx context.Context, s subscription, r *Result) error {
	var began time.Time
	for _, action := range s.Actions {
		if _, ok := lifecycle.SuccessorIn(action.By, action.Reason); ok {
			began = action.At
		}
	}
	n, err := c.countPending(ctx, s.Scope, is(lifecycle.RetriedAfter, doc("$gt", int64(0))),
		is("updatedAt", doc("$gte", bson.NewDateTimeFromTime(began))))
	if n > 0 {
		r.warn(s, fmt.Sprintf("has unfinished events (%d) that were retried after group %q began to take over, "+
			"which it will never handle", n, s.Successor.Group))
	}
	return err
}

// warnOfSuccessor says that an action on a replaced group's delivery does not reach the new group.
func (r *Result) warnOfSuccessor(s subscription) {
	if s.Successor.Group != "" {
		r.warn(s, fmt.Sprintf("was replaced by group %q, which does not follow this action once it has taken over", s.Successor.Group))
	}
}

// warnOfRollback says what the resumption of a replaced group repeats.
func (c *Client) warnOfRollback(ctx context.Context, s subscription, r *Result) error {
	text := "was paused for group %q, which has no subscription: nothing repeats, unless that group ran and was removed"
	finished, err := c.isSubscribed(ctx, Scope{s.Successor.Group, s.Topic})
	if finished {
		text = "was replaced by group %q: it will repeat what that has handled, and ignore its skips and snoozes"
	}
	if err == nil {
		r.warn(s, fmt.Sprintf(text, s.Successor.Group))
	}
	return err
}

// removeCopies deletes the deliveries of a group that has no subscription and has never run.
func (c *Client) removeCopies(ctx context.Context, scope Scope, request Request, notFound error) (r Result, err error) {
	limit := int64(c.sizes.Of(sizes.RemoveCopiesBatch, removeBatch))
	for {
		copies, err := c.query(ctx, store.Command{
			Collection: c.deliveries, Filter: scope.match(is("status", statusPending)), Limit: limit,
		})
		if len(copies) == 0 {
			if err == nil && r.Changed == 0 {
				return c.removeNothing(ctx, scope, notFound)
			}
			return r, err
		}
		if err := c.requireAbandoned(ctx, scope, notFound); err != nil {
			return r, err
		}
		if request.DryRun {
			return Result{Changed: 1, OnlyCopies: true}, nil
		}
		c.sizes.CrossedIf(sizes.RemoveCopiesBatch, r.Changed > 0)
		discard := c.commandsOf(scope.Group).DiscardCopies(lifecycle.DecodeDeliveries(copies))
		discard.Point = protocol.RemoveHistory
		if _, err := c.write(ctx, discard); err != nil {
			return Result{}, err
		}
		r.Changed, r.OnlyCopies = 1, true
	}
}

// removeNothing tells a takeover that had copied nothing from a misspelt name.
func (c *Client) removeNothing(ctx context.Context, scope Scope, notFound error) (Result, error) {
	others, err := read[subscription](ctx, c, store.Command{Collection: c.subscriptions, Filter: lifecycle.SubscribedTo(scope.Topic)})
	if !slices.ContainsFunc(others, func(s subscription) bool { return slices.Contains(s.successors(), scope.Group) }) {
		return Result{}, cmp.Or(err, notFound)
	}
	if err := c.requireAbandoned(ctx, scope, notFound); err != nil {
		return Result{}, err
	}
	return Result{Unchanged: 1}, nil
}

// requireAbandoned fails unless the group's deliveries are those of a takeover that was rolled
// back.
func (c *Client) requireAbandoned(ctx context.Context, scope Scope, notFound error) error {
	owns := is("$or", bson.A{doc("consumerGroup", scope.Group), doc("successor.consumerGroup", scope.Group)})
	owners, err := read[Scope](ctx, c, store.Command{Collection: c.subscriptions, Filter: lifecycle.SubscribedTo(scope.Topic, owns)})
	if len(owners) > 0 {
		return refused("%s is taking over; stop its replicas, and resume group %q first", scope.describe(), owners[0].Group)
	}
	if err != nil {
		return err
	}
	ran, err := c.query(ctx, store.Command{Collection: c.history, Filter: scope.match(), Limit: 1})
	if len(ran) > 0 { // its subscription was deleted by hand, and a replica will restore it
		return notFound
	}
	return err
}
