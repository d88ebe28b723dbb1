package simredis_test

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func Example() {
	var t *testing.T // that of your test
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		server := simredis.New(w, simredis.Options{})
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			db := redis.NewClient(&redis.Options{Addr: server.Addr()})
			defer db.Close()
			return db.MSet(ctx, "order", "paid", "receipt", "due").Err()
		})
		w.Always("a paid order has a receipt", func() error {
			if server.Exists("order") && !server.Exists("receipt") {
				return errors.New("the receipt is missing")
			}
			return nil
		})
	})
}
