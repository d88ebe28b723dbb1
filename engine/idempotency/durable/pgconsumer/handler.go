package pgconsumer

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// EventOf implements durable.EventOf.
func EventOf[T any](event engine.Event[T]) Event {
	if event.Topic == "" || event.ConsumerGroup == "" {
		return Event{ID: event.ID, Time: event.CreatedAt}
	}
	return Event{ID: event.ID, Topic: event.Topic + "#" + event.ConsumerGroup, Time: event.CreatedAt, Lineage: event.Lineage}
}

// Handler implements durable.Handler.
func Handler[T any](c *Consumer, handler func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case c == nil:
		panic(&idempotency.ConfigurationError{Field: "consumer", Value: nil, Allowed: "a consumer from durable.NewConsumer"})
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
