package operate

import (
	"cmp"
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/inspect"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// Cause is why a topic stands still. If several apply, it is the first of this list.
type Cause string

const (
	NoReplica    Cause = "no-replica"     // no worker takes the work that is due
	NoWorker     Cause = "no-worker"      // the same, while another topic has long handlers
	ClockSetBack Cause = "clock-set-back" // it waits for a date of a clock that was ahead
	Unrecorded   Cause = "unrecorded"     // the write that follows a success is missing
	HeldKey      Cause = "held-key"       // a failed delivery holds its ordering key
	HeldHead     Cause = "held-head"      // the engine has given up on an event, which waits to be retried or skipped
	Failing      Cause = "failing"        // an event fails again and again
	SlowHandler  Cause = "slow-handler"   // a handler runs too long
	Delayed      Cause = "delayed"        // due work waits behind an event that is not due
)

var causes = map[inspect.Cause]Cause{
	inspect.NoReplica: NoReplica, inspect.ClockSetBack: ClockSetBack, inspect.Unrecorded: Unrecorded,
	inspect.HeldKey: HeldKey, inspect.Failing: Failing, inspect.SlowHandler: SlowHandler, inspect.Delayed: Delayed,
	inspect.NoWorker: NoWorker, inspect.HeldHead: HeldHead,
}

// Standstill returns the [TopicStatus.Cause] and [TopicStatus.Stuck] of one subscription, without
// the cost of an overview's counts. Both are empty unless it is stuck.
func (c *Client) Standstill(ctx context.Context, scope Scope) (cause Cause, stuck string, err error) {
	s, err := c.subscription(ctx, scope)
	if err != nil {
		return "", "", err
	}
	found, err := c.checkTopic(ctx, s)
	return causes[found.Cause], found.Reason, err
}

func (c *Client) checkTopic(ctx context.Context, s subscription) (inspect.Standstill, error) {
	return inspect.CheckTopic(c.reader(ctx), c.commandsOf(s.Group), s.Topic, s.byKey(), false)
}

// addStandstill completes a status that has its counts.
func (c *Client) addStandstill(ctx context.Context, s subscription, t *TopicStatus) error {
	found, err := c.checkTopic(ctx, s)
	if err != nil {
		return err
	}
	t.Cause = causes[found.Cause]
	t.Stuck = found.Reason
	if t.Cause != NoReplica && t.Cause != NoWorker {
		t.StuckEvent = cmp.Or(found.Head.EventID, found.Head.Last.EventID)
	}
	if t.Head != "" && (t.Cause == Failing || t.Cause == HeldHead || (t.Blocked() && t.Retrying > 0)) {
		head, _, err := c.resolve(ctx, Ref{Group: t.Group, EventID: t.Head}, summaryAttempts)
		if err != nil && !errors.Is(err, ErrNotFound) { // it may have ended, and been deleted
			return err
		}
		t.HeadError = head.summary().Error
	}
	t.HeldKeys = found.HeldKeys
	t.HeldKeyCount = len(t.HeldKeys)
	if len(t.HeldKeys) == 0 || t.Failed <= lifecycle.MaxHeldKeys {
		return nil
	}
	rows, err := read[statusRow](ctx, c, store.Command{Collection: c.deliveries, Pipeline: []bson.D{
		doc("$match", s.match(lifecycle.IsFailed...)), doc("$limit", int32(MaxCount)),
		doc("$group", doc("_id", "$"+fieldOrderingKey)), doc("$count", "count"),
	}})
	for _, row := range rows {
		t.HeldKeyCount = max(t.HeldKeyCount, row.Count)
	}
	return err
}
