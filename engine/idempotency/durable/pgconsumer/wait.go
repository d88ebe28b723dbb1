package pgconsumer

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// consumeWaiting implements Event.Wait. It retries until function has been called, the event is a
// duplicate, or ctx is done. It reports the wait at growing intervals.
func (c *Consumer) consumeWaiting(ctx context.Context, e Event, function func(ctx context.Context, tx pgport.Tx) error) (Outcome, error) {
	waiting := handlertime.Begin(ctx)
	defer waiting.End()
	for try := 1; ; try++ {
		called := false
		outcome, err := c.consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error {
			called = true
			return waiting.Run(func() error { return function(ctx, tx) })
		})
		if called || !isTransient(err) || !c.pause(ctx) {
			return outcome, err
		}
		if try&(try-1) == 0 {
			c.report(fmt.Errorf("durable: event %s waits: %w", e.ID, err))
		}
	}
}

// isTransient reports whether the claim may succeed later: another transaction holds the event, or
// the server is unavailable.
func isTransient(err error) bool {
	serverErr, answered := errors.AsType[*pgport.Error](err)
	switch {
	case err == nil, errors.Is(err, idempotency.ErrConfiguration), errors.Is(err, ErrTooOld):
		return false
	case errors.Is(err, idempotency.ErrInFlight), errors.Is(err, ErrRetry), !answered:
		return true
	}
	switch serverErr.Code { // PostgreSQL's manual, appendix A
	case "25006", // the server is read-only, as after a failover
		"26000", "42P05": // a pooler's connection does not have, or already has, a prepared statement
		return true
	}
	class := serverErr.Code[:min(2, len(serverErr.Code))]
	return class == "08" || class == "53" || class == "57" // connection, resources, shutdown
}

// pause sleeps for LockTimeout, and returns false if ctx is done.
func (c *Consumer) pause(ctx context.Context) bool {
	c.host.Enter(func() { _ = c.host.Sleep(ctx, c.options.LockTimeout) })
	return ctx.Err() == nil
}
