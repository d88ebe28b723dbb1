// Api takes an order and its payment on PostgreSQL, and queues a mail.
package main

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/release"
)

type api struct{ release.Release }

func main() {
	release.Main(func(ctx context.Context, r release.Release) error {
		paths := map[string]func(context.Context) error{"/order": inTransaction(api{r}.order), "/pay": inTransaction(api{r}.pay)}
		if r.HasReceipts {
			paths["/receipt"] = func(context.Context) error { return nil }
		}
		return release.Serve(ctx, paths)
	})
}

func inTransaction(serve func(context.Context, pgx.Tx) error) func(context.Context) error {
	return func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return serve(ctx, tx) })
	}
}

func (a api) order(ctx context.Context, tx pgx.Tx) error {
	var keys []string
	for _, prefix := range a.KeyPrefixes {
		keys = append(keys, prefix+"book")
	}
	const claim = "insert into requests select $1 where not exists (select from requests where key = any($2)) on conflict do nothing"
	claimed, err := tx.Exec(ctx, claim, keys[0], keys)
	if err != nil || claimed.RowsAffected() == 0 {
		return err
	}
	_, err = tx.Exec(ctx, a.Insert, "book", "ada", a.Statuses[0])
	return err
}

func (a api) pay(ctx context.Context, tx pgx.Tx) error {
	var customer, status string
	err := tx.QueryRow(ctx, "select "+a.Customer+", status from orders order by n limit 1 for update").Scan(&customer, &status)
	if err != nil || status == "paid" {
		return err
	}
	if !slices.Contains(a.Statuses, status) {
		return fmt.Errorf("unknown status %q", status)
	}
	if _, err := tx.Exec(ctx, "update orders set status = 'paid'"); err != nil {
		return err
	}
	if a.HasReceipts {
		if _, err := tx.Exec(ctx, "insert into receipts values ('book')"); err != nil {
			return err
		}
	}
	_, err = tx.Exec(ctx, "insert into jobs (payload) values ($1)", a.Job(customer))
	return err
}
