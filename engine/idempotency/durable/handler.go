package durable

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
)

// EventOf converts an engine event. Its Topic is "topic#group", because several consumer groups may
// share the database. If the topic or the group is missing, Topic is empty, and Consume rejects the
// event. If the group has replaced others, a claim of the result covers them too.
func EventOf[T any](event engine.Event[T]) Event { return pgconsumer.EventOf(event) }

// Handler returns an engine handler that commits the event's claim and handler's writes in one
// transaction. The writes happen exactly once per delivered event and consumer group.
//
// An attempt waits (see Event.Wait) while another attempt's transaction is open or PostgreSQL is
// unreachable. Once handler has been called, the attempt returns the error of Consumer.Consume.
//
// A rerun after a serialization failure gets the engine's event as it was before the first run;
// enginemongo.Handler has the limits. A second handler on the same table returns an error;
// see [engine.Event.ConsumerGroups] for a claim of its own.
//
// Handler panics with an [*idempotency.ConfigurationError] if c or handler is nil.
func Handler[T any](c *Consumer, handler func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error) engine.Handler[T] {
	return pgconsumer.Handler(c, handler)
}

// PgxHandler is like [Handler], but passes a pgx transaction.
func PgxHandler[T any](x *Executor, handler func(ctx context.Context, tx pgx.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case x == nil:
		panic(&idempotency.ConfigurationError{Field: "executor", Value: nil, Allowed: "an executor from durable.NewPgxExecutor"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Value: nil, Allowed: "a handler"})
	}
	return Handler(x.Consumer, func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error {
		return serverError(handler(ctx, tx.(*pgxTx).Tx, event))
	})
}
