package durable_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

var errRefused = errors.New("refused")

// failingOnce is a database that fails its nth call.
type failingOnce struct {
	pgport.DB
	calls, nth int
	open       int // transactions not yet ended
}

func (r *failingOnce) refuse() error {
	if r.calls++; r.calls == r.nth {
		return errRefused
	}
	return nil
}

func (r *failingOnce) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	if err := r.refuse(); err != nil {
		return nil, err
	}
	tx, err := r.DB.Begin(ctx, isolation)
	r.open++
	return failingTx{tx, r}, err
}

type failingTx struct {
	pgport.Tx
	db *failingOnce
}

func (tx failingTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	if err := tx.db.refuse(); err != nil {
		return 0, err
	}
	return tx.Tx.Exec(ctx, statement, args...)
}

func (tx failingTx) Text(ctx context.Context, statement *pgport.Statement, args ...any) (string, error) {
	if err := tx.db.refuse(); err != nil {
		return "", err
	}
	return tx.Tx.Text(ctx, statement, args...)
}

func (tx failingTx) Commit(ctx context.Context) error {
	if err := tx.db.refuse(); err != nil {
		return err
	}
	return tx.Tx.Commit(ctx)
}

func (tx failingTx) Rollback(ctx context.Context) error {
	tx.db.open--
	return tx.Tx.Rollback(ctx)
}

func TestEveryDatabaseErrorIsReturned(t *testing.T) {
	event := durable.Event{ID: "1", Topic: "orders"}
	for name, call := range map[string]func(c *durable.Consumer) error{
		"Migrate": func(c *durable.Consumer) error { return c.Migrate(t.Context()) },
		"Consume": func(c *durable.Consumer) error {
			_, err := c.Consume(t.Context(), event, noop)
			return err
		},
		"Worker": func(c *durable.Consumer) error {
			work, err := c.Worker("orders", func(context.Context, pgport.Tx, durable.Event) error { return nil })
			if err != nil {
				return err
			}
			_, err = work(t.Context(), event)
			return err
		},
		"Sweep": func(c *durable.Consumer) error {
			_, err := c.Sweep(t.Context(), time.Hour, 10)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			for nth := 1; ; nth++ {
				_, client, h := newModel()
				db := &failingOnce{DB: client}
				c, err := pgconsumer.New(db, durable.Options{Host: h})
				if err != nil {
					t.Fatal(err)
				}
				if name != "Migrate" {
					if err := c.Migrate(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				db.calls, db.nth = 0, nth
				err = call(c)
				if db.calls < nth {
					if nth < 3 || err != nil {
						t.Errorf("%d calls, and %v", db.calls, err)
					}
					return
				}
				if !errors.Is(err, errRefused) {
					t.Errorf("call %d is refused, and the answer is %v", nth, err)
				}
				if db.open > 0 {
					t.Errorf("call %d is refused, and a connection stays in its transaction", nth)
				}
			}
		})
	}
}
