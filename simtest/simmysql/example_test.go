package simmysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

// A process that dies after this insert starts again, and stores its order twice.
func Example() {
	var t *testing.T // that of your test
	server := simmysql.Start(t, simmysql.Options{Schema: "create table orders (id text)"})
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		db := server.In(w)
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			conn, err := sql.Open("mysql", db.DSN()) // import your driver
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.ExecContext(ctx, "insert into orders values ('o1')")
			return err
		})
		w.Finally("no order is stored twice", func() error {
			if ids := simmysql.Values[string](db, "select id from orders"); len(ids) > 1 {
				return fmt.Errorf("the orders are %q", ids)
			}
			return nil
		})
	})
}
