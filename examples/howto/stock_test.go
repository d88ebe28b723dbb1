//go:build fencepost_integration

package howto

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestTwoBuyersOfTheLastItem(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table stock (count int); insert into stock values (1)"})
	twins.Check(t, "stock is never negative",
		shop(server, "update stock set count = count - 1"),
		shop(server, "update stock set count = count - 1 where count > 0"))
}

// shop has two buyers, who see an item in stock and then take it with the statement.
func shop(server *simpostgres.Server, take string) func(*simtest.World) {
	return func(w *simtest.World) {
		db, answered := server.In(w), map[string]bool{}

		// Safety: checked after every step, so it must also hold in the middle of a request.
		w.Always("stock is never negative", func() error {
			if left := simpostgres.Values[int](db, "select count from stock")[0]; left < 0 {
				return fmt.Errorf("%d left", left)
			}
			return nil
		})

		// Liveness: the run fails unless both clients have an answer by its time limit.
		w.Until(func() bool { return answered["a"] && answered["b"] })

		// Coverage: the test fails unless some run calls soldOut.Happened().
		soldOut := w.Sometimes("an order is refused")

		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, _ *simtest.Process) error {
				bought, err := buy(ctx, db.URL(), take)
				if err != nil {
					return err
				}
				if !bought {
					soldOut.Happened()
				}
				answered[name] = true
				return nil
			})
		}
	}
}

func buy(ctx context.Context, url, take string) (bought bool, err error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return false, err
	}
	defer conn.Close(ctx)
	var left int
	if err := conn.QueryRow(ctx, "select count from stock").Scan(&left); err != nil || left <= 0 {
		return false, err
	}
	tag, err := conn.Exec(ctx, take)
	return tag.RowsAffected() == 1, err
}
