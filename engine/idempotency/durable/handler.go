package durable

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
)

// EventOf names an event of the engine for its consumer group: the topic is "topic#group", since
// several groups may share the database. If either is missing the Topic is empty, which Consume
// refuses.
func EventOf[T any](event engine.Event[T]) Event {
	if event.Topic == "" || event.ConsumerGroup == "" {
		return Event{ID: event.ID, Time: event.CreatedAt}
	}
	return Event{ID: event.ID, Topic: event.Topic + "#" + event.ConsumerGroup, Time: event.CreatedAt}
}

// waiting is EventOf for a handler: no retry is spent on what is not the handler's failure.
func waiting[T any](event engine.Event[T]) Event {
	e := EventOf(event)
	e.Wait = true
	return e
}

// Handler makes a handler for the engine of one whose effect is a write in PostgreSQL: claim, write
// and COMMIT are one transaction, so the effect happens exactly once for each event of the consumer
// group that the engine delivers at least once.
//
// An attempt that finds another one's transaction open, or cannot reach PostgreSQL to claim, waits
// (Event.Wait). Once the handler was called, its attempt ends with whatever Consume says.
//
// It panics with a *idempotency.ConfigurationError if one of the two is nil.
func Handler[T any](c *Consumer, handler func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case c == nil:
		panic(&idempotency.ConfigurationError{Field: "consumer", Value: nil, Allowed: "a consumer from durable.Over"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	return func(ctx context.Context, event engine.Event[T]) error {
		_, err := c.Consume(ctx, waiting(event), func(ctx context.Context, tx pgport.Tx) error { return handler(ctx, tx, event) })
		return err
	}
}

// PgxHandler is Handler with pgx's transaction, and panics as it does.
func PgxHandler[T any](x *Executor, handler func(ctx context.Context, tx pgx.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case x == nil:
		panic(&idempotency.ConfigurationError{Field: "executor", Value: nil, Allowed: "an executor from durable.NewPgxExecutor"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	return func(ctx context.Context, event engine.Event[T]) error {
		_, err := x.Consume(ctx, waiting(event), func(ctx context.Context, tx pgx.Tx) error { return handler(ctx, tx, event) })
		return err
	}
}
