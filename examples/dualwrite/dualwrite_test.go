//go:build fencepost_integration

package dualwrite

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) {
	twins.SilenceRedis()
	simtest.Main(m)
}

const invariant = "every order is shipped"

func world(server *simpostgres.Server, place func(Shop, context.Context, string) error) func(*simtest.World) {
	return func(w *simtest.World) {
		db, queue := server.In(w), simredis.New(w, simredis.Options{})
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			conn, err := pgx.Connect(ctx, db.URL())
			if err != nil {
				return err
			}
			shop := Shop{conn, redis.NewClient(&redis.Options{Addr: queue.Addr()})}
			if err := place(shop, ctx, "order-1"); err != nil {
				return err
			}
			return shop.Relay(ctx)
		})
		w.Finally(invariant, func() error {
			orders := simpostgres.Values[string](db, "select id from orders")
			shipments, _ := queue.List("shipments") // a missing list is empty
			if len(orders) == 0 || !slices.Equal(orders, slices.Compact(shipments)) {
				return fmt.Errorf("orders %v, shipments %v", orders, shipments)
			}
			return nil
		})
	}
}

// In your own test, use simpostgres.Start and simtest.Check.
func TestOnlyTheOutboxShipsEveryOrder(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: Schema})
	t.Log(twins.Fails(t, invariant, world(server, Shop.Place)))
	twins.Passes(t, world(server, Shop.PlaceWithOutbox))
}
