package pgconsumer

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// SchemaError describes how the claims table differs from the expected schema. Migrate never alters
// an existing table. It wraps [ErrSchema].
type SchemaError struct{ Expected, Actual string }

func (e *SchemaError) Error() string {
	return fmt.Sprintf("%v: expected %s; found %s", ErrSchema, e.Expected, e.Actual)
}

// Unwrap returns ErrSchema.
func (e *SchemaError) Unwrap() error { return ErrSchema }

// Migrate creates the claims table and its index if the table is missing, and otherwise verifies
// its schema. Call it at every start; an advisory lock serializes concurrent calls. An existing
// table is not modified, so the caller need not own it and never waits for an index build.
func (c *Consumer) Migrate(ctx context.Context) error {
	tx, err := c.db.Begin(ctx, pgport.ReadCommitted)
	if err != nil {
		return fmt.Errorf("durable: migrate: %w", err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	if _, err := tx.Exec(ctx, pgport.MigrationLock); err != nil {
		return fmt.Errorf("durable: migrate: %s: %w", pgport.MigrationLock.Name, err)
	}
	shape, err := tx.Text(ctx, pgport.Shape)
	if err == nil && shape == pgport.NoTable {
		shape, err = create(ctx, tx)
	}
	if err != nil {
		return fmt.Errorf("durable: migrate: %w", err)
	}
	if shape != pgport.ExpectedShape {
		return &SchemaError{Expected: pgport.ExpectedShape, Actual: shape}
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("durable: migrate: commit: %w", err)
	}
	return nil
}

// create creates the table and its index, and returns the resulting schema.
func create(ctx context.Context, tx pgport.Tx) (shape string, err error) {
	for _, statement := range []*pgport.Statement{pgport.CreateTable, pgport.CreateIndex} {
		if _, err := tx.Exec(ctx, statement); err != nil {
			return "", fmt.Errorf("%s: %w", statement.Name, err)
		}
	}
	return tx.Text(ctx, pgport.Shape)
}
