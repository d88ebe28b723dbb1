package pgconsumer

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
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
	return func(ctx context.Context, event engine.Event[T]) error {
		e := EventOf(event)
		e.Wait = true // only the handler's own failures use up retries
		_, err := c.Consume(ctx, e, func(ctx context.Context, tx pgport.Tx) error { return handler(ctx, tx, event) })
		return err
	}
}
