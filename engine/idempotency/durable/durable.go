// Package durable deduplicates events in PostgreSQL. The claim and your writes commit in one
// transaction, so those writes happen exactly once per event, despite crashes and redeliveries.
//
//	x, err := durable.NewPgxExecutor(pool, durable.Options{})
//	err = x.Migrate(ctx)
//	...
//	outcome, err := x.Consume(ctx, durable.Event{ID: e.ID, Topic: e.Topic}, func(ctx context.Context, tx pgx.Tx) error {
//		_, err := tx.Exec(ctx, "UPDATE accounts SET …", …)
//		return err
//	})
//
// Acknowledge the event if and only if err is nil. This is also correct when the reply to COMMIT is
// lost: the redelivery finds the claim exactly if the transaction committed.
//
// # Guarantees
//
// Claims are as durable as your writes. If PostgreSQL loses its latest commits, as in a failover to
// an asynchronous replica, it loses both together. A redelivery restores both, but an event
// acknowledged before the failover is not redelivered.
//
// Effects outside the transaction can repeat. Claims are deleted after Options.Retention, and a
// later redelivery by the engine fails with [ErrTooOld]. For another broker, keep Retention above
// its redelivery window, or set Options.RefuseOlder.
//
// The table has no consumer column. If several consumers of a topic share a database, each must
// append its name to the topic, as in "orders#billing".
package durable

import "github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"

var (
	// ErrRetry means that the transaction hit a serialization failure or a deadlock, and can be
	// retried.
	ErrRetry = pgconsumer.ErrRetry
	// ErrTooOld means that an event is older than Options.Retention, so its claim may have been
	// deleted.
	ErrTooOld = pgconsumer.ErrTooOld
	// ErrSchema means that the claims table exists with an incompatible schema.
	ErrSchema = pgconsumer.ErrSchema
)

// Package pgconsumer documents the fields and methods of these types.
type (
	// Event identifies an event by its ID and Topic.
	Event = pgconsumer.Event
	// Outcome reports whether an event was consumed or skipped.
	Outcome = pgconsumer.Outcome
	// Options configures a Consumer. Every field has a default.
	Options = pgconsumer.Options
	// Consumer is the part of an [Executor] that needs no driver.
	Consumer = pgconsumer.Consumer
	// SchemaError describes how the claims table differs from the expected schema. It wraps
	// [ErrSchema].
	SchemaError = pgconsumer.SchemaError
)

// The outcomes. Acknowledge the event after either, if the error is nil.
const (
	Consumed  = pgconsumer.Consumed  // the function ran, and its writes are committed
	Duplicate = pgconsumer.Duplicate // the event was already consumed; the function did not run
)
