// Migrate runs the migrations that PostgreSQL lacks.
package main

import (
	"context"
	"os"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/release"
)

func main() {
	release.Main(func(ctx context.Context, r release.Release) error {
		conn, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return migrate(ctx, tx, r.Migrations) })
	})
}

func migrate(ctx context.Context, tx pgx.Tx, migrations []string) error {
	if _, err := tx.Exec(ctx, "create table if not exists migrations (n int, at timestamptz default now())"); err != nil {
		return err
	}
	var done int
	if err := tx.QueryRow(ctx, "select count(*) from migrations").Scan(&done); err != nil {
		return err
	}
	for n := done; n < len(migrations); n++ {
		if _, err := tx.Exec(ctx, migrations[n]); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, "insert into migrations (n) values ($1)", n); err != nil {
			return err
		}
	}
	return nil
}
