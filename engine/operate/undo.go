package operate

// Taking back a pause that has bypassed a guard's transaction. Package attempt says when and why.

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// writePause runs the command that pauses or resumes s. If that has bypassed a transaction, the
// transaction learns how to undo it.
func (c *Client) writePause(ctx context.Context, bypassed *attempt.Transaction, s subscription, command store.Command) (store.Reply, error) {
	if bypassed == nil {
		return c.write(ctx, command)
	}
	stored, err := c.query(ctx, store.Command{Collection: c.subscriptions, Filter: doc("_id", s.ID)})
	if len(stored) == 0 {
		return store.Reply{}, err
	}
	undo := func(ctx context.Context, revision int64) error {
		_, err := c.write(ctx, c.restoreCommand(s, stored[0], revision))
		return err
	}
	reply, err := c.write(ctx, command)
	if reply.Matched > 0 || errors.Is(err, store.ErrUnknownOutcome) {
		bypassed.Note(attempt.Change{Subscription: c.subscriptions + " " + s.ID, From: s.Revision, To: s.Revision + 1, Undo: undo})
	}
	return reply, err
}

// restoreCommand gives a subscription what pauseCommand may have changed, as it was stored before.
// Only the revision goes on rising.
func (c *Client) restoreCommand(s subscription, stored bson.D, revision int64) store.Command {
	point := protocol.TopicResume
	if s.Paused {
		point = protocol.TopicPause
	}
	set := doc(lifecycle.PauseRevision, revision+1)
	for _, field := range []string{lifecycle.Paused, lifecycle.SuccessorField, "actions"} {
		if document.Has(stored, field) {
			set = append(set, is(field, doc("$literal", document.Get(stored, field))))
		} else {
			set = append(set, is(field, "$$REMOVE"))
		}
	}
	return store.Command{
		Point: point, Kind: store.Update, Collection: c.subscriptions,
		Filter:   bson.D{is("_id", s.ID), lifecycle.CounterEquals(lifecycle.PauseRevision, revision)},
		Pipeline: []bson.D{doc("$set", set)},
	}
}
