package pgconsumer

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// EventOf converts an engine event. Its Topic is "topic#group", because several consumer groups may
// share the database. If the topic or the group is missing, Topic is empty, and Consume rejects the
// event. If the group has replaced others, a claim of the result covers them too.
func EventOf[T any](event engine.Event[T]) Event {
	if event.Topic == "" || event.ConsumerGroup == "" {
		return Event{ID: event.ID, Time: event.CreatedAt}
	}
	return Event{ID: event.ID, Topic: event.Topic + "#" + event.ConsumerGroup, Time: event.CreatedAt, Lineage: event.Lineage}
}

// Handler is the part of enginepg.PgxHandler that needs no driver, so that a simulation runs it
// too. It panics if c or handler is nil.
func Handler[T any](c *Consumer, handler func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case c == nil:
		panic(&idempotency.ConfigurationError{Field: "consumer", Value: nil, Allowed: "a consumer from pgconsumer.New"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	step := &attempt.Step{}
	if db, ok := c.db.(interface{ Address() string }); ok {
		step.Address = db.Address()
	}
	return func(ctx context.Context, event engine.Event[T]) error {
		e := EventOf(event)
		e.Wait = true // only the handler's own failures use up retries
		key := attempt.Key{Records: c, Group: event.ConsumerGroup, Topic: event.Topic, Event: event.ID}
		return step.Run(ctx, key, event.Data, func(ctx context.Context) (skipped bool, err error) {
			resetEvent := attempt.Reruns[T](ctx)
			outcome, err := c.Consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error {
				resetEvent()
				return handler(ctx, tx, event)
			})
			return outcome == Duplicate, err
		})
	}
}
