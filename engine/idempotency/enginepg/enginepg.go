// Package enginepg handles events of the delivery engine once, inside a transaction of PostgreSQL.
//
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, enginepg.PgxHandler(executor,
//		func(ctx context.Context, tx pgx.Tx, order engine.Event[Order]) error {
//			_, err := tx.Exec(ctx, "INSERT INTO invoices …", order.Data.Number)
//			return err
//		}))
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

// PgxHandler is Handler with a pgx transaction.
func PgxHandler[T any](x *durable.Executor,
	handler func(ctx context.Context, tx pgx.Tx, event engine.Event[T]) error) engine.Handler[T] {
	return durable.PgxHandler(x, handler)
}
