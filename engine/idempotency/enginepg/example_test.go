package enginepg_test

import (
	"context"
	"log/slog"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginepg"
)

const insertInvoice = "INSERT INTO invoices (order_id) VALUES ($1)"

type order struct{ ID string }

// The event's claim and the handler's write commit in one transaction. This example needs a
// PostgreSQL server, so it is not run.
func ExamplePgxHandler() {
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, "postgres://billing@db/billing")
	if err != nil {
		panic(err)
	}
	defer pool.Close()
	executor, err := durable.NewPgxExecutor(pool, durable.Options{OnError: func(err error) { slog.Error("idempotency", "error", err) }})
	if err != nil {
		panic(err)
	}
	// Create the consumed_events table, or check its schema.
	if err := executor.Migrate(ctx); err != nil {
		panic(err)
	}
	executor.Start() // sweeps claims older than 30 days, once a day
	defer func() { _ = executor.Shutdown(ctx) }()
	handler := enginepg.PgxHandler(executor, func(ctx context.Context, tx pgx.Tx, event engine.Event[order]) error {
		_, err := tx.Exec(ctx, insertInvoice, event.Data.ID)
		return err
	})
	// Pass it to topic.Subscribe. The consumer group is engine.Options.ConsumerGroup.
	_ = handler
}
