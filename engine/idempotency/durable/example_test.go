package durable_test

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
)

const insertInvoice = "INSERT INTO invoices (order_id) VALUES ($1)"

// A consumer for any broker. Acknowledge the message if the error is nil: the event was consumed,
// now or earlier.
func ExampleExecutor_Consume() {
	var executor *durable.Executor // from NewPgxExecutor
	consume := func(ctx context.Context, id, orderID string) error {
		event := durable.Event{ID: id, Topic: "order.created"}
		_, err := executor.Consume(ctx, event, func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insertInvoice, orderID)
			return err
		})
		return err
	}
	_ = consume
}
