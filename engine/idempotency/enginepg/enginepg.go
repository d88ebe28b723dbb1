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
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/pgport"
)

// EventOf identifies an event for its consumer group. See [durable.EventOf].
func EventOf[T any](event engine.Event[T]) durable.Event { return durable.EventOf(event) }

// Handler commits the event's claim and the handler's writes in one transaction. See
// [durable.Handler].
func Handler[T any](c *durable.Consumer,
	handler func(ctx context.Context, tx pgport.Tx, event engine.Event[T]) error) engine.Handler[T] {
	return durable.Handler(c, handler)
}

// PgxHandler is like [Handler], but passes a pgx transaction.
func PgxHandler[T any](x *durable.Executor,
	handler func(ctx context.Context, tx pgx.Tx, event engine.Event[T]) error) engine.Handler[T] {
	return durable.PgxHandler(x, handler)
}
