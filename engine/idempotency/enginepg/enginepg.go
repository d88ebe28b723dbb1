// Package enginepg runs handlers of the delivery engine in a PostgreSQL transaction, so that their
// writes happen exactly once per event.
//
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, enginepg.PgxHandler(executor,
//		func(ctx context.Context, tx pgx.Tx, order engine.Event[Order]) error {
//			_, err := tx.Exec(ctx, "INSERT INTO invoices …", order.Data.Number)
//			return err
//		}))
//
// Create the executor with [durable.NewPgxExecutor], then call its Migrate and Start.
package enginepg

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// pgxTransaction is the transaction of a durable.Executor.
type pgxTransaction interface {
	WithPgx(function func(pgx.Tx) error) error
}

// PgxHandler returns an engine handler that commits the event's claim and handler's writes in one
// transaction. The writes happen exactly once per delivered event and consumer group.
//
// An attempt waits while another attempt's transaction is open or PostgreSQL is unreachable. Once
// handler has been called, the attempt returns the error of [durable.Executor.Consume].
//
// A rerun after a serialization failure gets the engine's event as it was before the first run;
// enginemongo.Handler has the limits. A second handler on the same table returns an error;
// see [engine.Event.ConsumerGroups] for a claim of its own.
//
// PgxHandler panics with an [*idempotency.ConfigurationError] if x or handler is nil.
func PgxHandler[T any](x *durable.Executor,
	handler func(ctx context.Context, tx pgx.Tx, event engine.Event[T]) error) engine.Handler[T] {
	switch {
	case x == nil:
		panic(&idempotency.ConfigurationError{Field: "executor", Allowed: "an executor from durable.NewPgxExecutor"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Allowed: "a handler"})
	}
	return pgconsumer.Handler(x.Consumer, func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error {
		return tx.(pgxTransaction).WithPgx(func(tx pgx.Tx) error { return handler(ctx, tx, event) })
	})
}
