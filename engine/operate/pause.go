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
// Running handlers finish. Publishing and discovery go on, and the events wait.
// In a transaction, wrap the context in [Immediately] or [OnCommit].
func (c *Client) Pause(ctx context.Context, scope Scope, request Request) (Result, error) {
	return c.setPaused(ctx, scope, request, true)
}

// Resume ends a pause. In a transaction, wrap the context in [Immediately] or [OnCommit].
func (c *Client) Resume(ctx context.Context, scope Scope, request Request) (Result, error) {
	return c.setPaused(ctx, scope, request, false)
}

func (c *Client) setPaused(ctx context.Context, scope Scope, request Request, paused bool) (Result, error) {
	if err := c.checkAction(ctx, request); err != nil {
		return Result{}, err
	}
	if guard := attempt.TransactionOf(ctx); guard != nil && !request.DryRun {
		r, err := c.setPausedUnderGuard(ctx, guard, scope, request, paused)
		return request.conclude(request.Revision, r, err)
	}
	s, r, err := c.preparePause(ctx, scope, request, paused)
	if err == nil && !request.DryRun {
		s, err = c.writePaused(ctx, s, request, paused)
	}
	if err != nil {
		return r, err
	}
	return request.conclude(s.revision(), r.counting(s.Paused != paused), nil)
}

// preparePause reads the subscription, and returns the warnings of a pause or its end.
func (c *Client) preparePause(
	ctx context.Context, scope Scope, request Request, paused bool,
) (s subscription, r Result, err error) {
	s, err = c.subscription(ctx, scope)
	if err == nil {
		err = request.checkTopic(s)
	}
	switch {
	case err != nil:
	case paused:
		err = c.warnOfPulse(ctx, s, &r, "ignores a pause")
	case s.Removing:
		err = refused("%s is partly removed; remove it again", s.describe())
	case s.Successor.Group != "":
		err = c.warnOfRollback(ctx, s, &r)
	}
	return s, r, err
}

// overtakenError is a refusal that another try may not get.
type overtakenError struct{ error }

func (overtakenError) Unwrap() error { return ErrRefused }

// writePaused returns the subscription as the write has found it.
func (c *Client) writePaused(ctx context.Context, s subscription, request Request, paused bool) (subscription, error) {
	reply, err := c.write(ctx, c.pauseCommand(s, request, paused))
	if err != nil || reply.Matched > 0 {
		return s, err
	}
	s, err = c.subscription(ctx, s.Scope)
	if err == nil && s.Paused != paused {
		err = overtakenError{refused("another operator has just paused or resumed %s", s.describe())}
	}
	return s, err
}

// counting returns the result with its one topic.
func (r Result) counting(changed bool) Result {
	if changed {
		r.Changed = 1
	} else {
		r.Unchanged = 1
	}
	return r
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
