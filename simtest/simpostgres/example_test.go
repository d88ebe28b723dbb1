package simpostgres_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// A process that dies after this insert starts again, and stores its order twice.
func Example() {
	var t *testing.T // that of your test
	server := simpostgres.Start(t, simpostgres.Options{Schema: "create table orders (id text)"})
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		db := server.In(w)
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			conn, err := pgx.Connect(ctx, db.URL())
			if err != nil {
				return err
			}
			defer conn.Close(ctx)
			_, err = conn.Exec(ctx, "insert into orders values ('o1')")
			return err
		})
		w.Finally("no order is stored twice", func() error {
			if ids := simpostgres.Values[string](db, "select id from orders"); len(ids) > 1 {
				return fmt.Errorf("the orders are %q", ids)
			}
			return nil
		})
	})
}
