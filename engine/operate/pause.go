package operate

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Pause stops a group from starting handlers of a topic. Each replica obeys from its next poll on.
// Running handlers finish. Publishing, discovery and the expiry of events go on.
func (c *Client) Pause(ctx context.Context, scope Scope, request Request) (Result, error) {
	return c.setPaused(ctx, scope, request, true)
}

// Resume ends a pause.
func (c *Client) Resume(ctx context.Context, scope Scope, request Request) (Result, error) {
	return c.setPaused(ctx, scope, request, false)
}

func (c *Client) setPaused(ctx context.Context, scope Scope, request Request, paused bool) (r Result, err error) {
	if err := request.Validate(); err != nil {
		return r, err
	}
	var bypassed *attempt.Transaction
	if !request.DryRun {
		ctx, bypassed = attempt.Bypass(ctx)
	}
	s, err := c.subscription(ctx, scope)
	if err == nil && paused {
		err = c.warnOfOldReplicas(ctx, s, &r, "ignores a pause")
	}
	if err != nil {
		return r, err
	}
	if s.Removing && !paused {
		return r, refused("%s is partly removed; remove it again", s.describe())
	}
	if s.Successor.Group != "" && !paused {
		if err := c.warnOfRollback(ctx, s, &r); err != nil {
			return r, err
		}
	}
	if !request.DryRun {
		reply, err := c.writePause(ctx, bypassed, s, c.pauseCommand(s, request, paused))
		if err != nil {
			return r, err
		}
		if reply.Matched == 0 {
			if s, err = c.subscription(ctx, scope); err != nil {
				return r, err
			}
			if s.Paused != paused {
				return r, refused("another operator has just paused or resumed %s", s.describe())
			}
		}
	}
	if s.Paused == paused {
		r.Unchanged = 1
	} else {
		r.Changed = 1
	}
	return r, nil
}

// pauseCommand raises the revision even if nothing else changes. That fences off an earlier command
// that timed out and is still on its way.
func (c *Client) pauseCommand(s subscription, request Request, paused bool) store.Command {
	point, kind := protocol.TopicResume, "resume"
	if paused {
		point, kind = protocol.TopicPause, "pause"
	}
	set := doc(lifecycle.PauseRevision, s.Revision+1)
	if !paused && s.Successor.Group != "" {
		set = append(set, is(lifecycle.SuccessorField, "$$REMOVE"))
	}
	if s.Paused != paused {
		set = append(set, is(lifecycle.Paused, paused), request.record(kind))
	}
	return store.Command{
		Point: point, Kind: store.Update, Collection: c.subscriptions,
		Filter:   bson.D{is("_id", s.ID), lifecycle.CounterEquals(lifecycle.PauseRevision, s.Revision)},
		Pipeline: []bson.D{doc("$set", set)},
	}
}
