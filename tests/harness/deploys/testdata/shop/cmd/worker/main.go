// Worker sends the mails that api has queued.
package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/release"
)

func main() {
	release.Main(func(stopping context.Context, r release.Release) error {
		ctx := context.Background()
		conn, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
		for err == nil || errors.Is(err, pgx.ErrNoRows) {
			select {
			case <-stopping.Done():
				return nil
			case <-time.After(2 * time.Second):
				err = work(ctx, conn, r)
			}
		}
		return err
	})
}

func work(ctx context.Context, conn *pgx.Conn, r release.Release) error {
	var n int
	var job map[string]string
	if err := conn.QueryRow(ctx, "select n, payload from jobs where pg_try_advisory_lock(n) limit 1").Scan(&n, &job); err != nil {
		return err
	}
	if err := r.Mail(job); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, "delete from jobs where n = $1", n)
	return err
}
