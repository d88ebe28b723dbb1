package operate

// Actions in the transaction of a guard. Package attempt has the reasons.

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// setPausedUnderGuard tries again if another operator gets in between, as the guard does for the
// writes in its transaction.
func (c *Client) setPausedUnderGuard(ctx context.Context, guard *attempt.Transaction, scope Scope, request Request, paused bool) (r Result, err error) {
	const maxTries = 100
	for range maxTries {
		if protocol.TimingOf(ctx) == protocol.Immediately {
			r, err = c.tryImmediately(ctx, guard, scope, request, paused)
		} else {
			r, err = c.tryOnCommit(ctx, guard, scope, request, paused)
		}
		if _, ok := errors.AsType[overtakenError](err); !ok {
			break
		}
	}
	return r, err
}

func (c *Client) keyOf(s subscription) attempt.Subscription {
	key := attempt.Subscription{Collection: c.subscriptions, ID: s.ID}
	if named, ok := c.store.(interface{ DatabaseName() string }); ok {
		key.Database = named.DatabaseName()
	}
	return key
}

// rereading returns the client for a second read, on the other side of the transaction.
func (c *Client) rereading() *Client {
	second := *c
	second.readPoint = protocol.OperatorReread
	return &second
}

// removeUnderGuard is remove, which also writes the subscriptions of the group's successors.
func (c *Client) removeUnderGuard(ctx context.Context, guard *attempt.Transaction, s subscription, request Request) error {
	successors := lifecycle.RecordRemoval(c.subscriptions, s.Group, s.Topic).Filter
	lock := c.lockOf(doc("$or", bson.A{s.match(), successors}))
	return guard.Write(c.keyOf(s), lock, func() error { return c.remove(ctx, s, request) })
}

// lockOf sets a field and removes it again, since an update that changes nothing takes no lock.
func (c *Client) lockOf(filter bson.D) attempt.Lock {
	field := doc("transactionLock", true)
	command := store.Command{
		Point: protocol.TopicPause, Kind: store.Update, Collection: c.subscriptions,
		Statements: []store.Statement{
			{Filter: filter, Update: doc("$set", field), Multi: true},
			{Filter: filter, Update: doc("$unset", field), Multi: true},
		},
	}
	return func(inside context.Context) error {
		_, err := c.write(inside, command)
		return err
	}
}

// addOwnPauses lets a guarded handler see what it has paused or resumed outside its snapshot.
func (c *Client) addOwnPauses(ctx context.Context, found []subscription) error {
	guard := guardOf(ctx)
	for i, s := range found {
		if guard == nil || !guard.IsBypassed(c.keyOf(s)) {
			continue
		}
		current, err := c.rereading().readSubscriptions(Immediately(guard.Leave(ctx)), s.Scope)
		if err != nil {
			return err
		}
		if len(current) > 0 { // the cursor must go on matching the deliveries of the snapshot
			found[i].Paused = current[0].Paused
			found[i].Successor = current[0].Successor
			found[i].Actions = current[0].Actions
		}
	}
	return nil
}
