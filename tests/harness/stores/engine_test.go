//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestEngineHandlersReachBothStores(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table seen (id text primary key)"})
	// The faulty handler skips Redis for an event that is already in PostgreSQL.
	world := func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			db, cache, topic, published := server.In(w), redistest.NewMemory(), engine.NewTopic[struct{}]("t"), false
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "g"})
				if err == nil && !published {
					_, err = topic.Publish(ctx, eng, struct{}{})
					published = err == nil
				}
				if err != nil {
					return err
				}
				pool := must(pgxpool.New(ctx, db.URL()))
				handle := func(ctx context.Context, event engine.Event[struct{}]) error {
					inserted, err := pool.Exec(ctx, "insert into seen values ($1) on conflict do nothing", event.ID)
					if err != nil || inserted.RowsAffected() == 0 && !fixed {
						return err
					}
					return cache.Set(ctx, event.ID, 1, 0).Err()
				}
				// The retries must outlast a link to Redis that is cut for longer than a lease.
				options := engine.SubscribeOptions{OffsetReset: engine.Earliest, MaxRetries: 20}
				if _, err = topic.Subscribe(ctx, eng, options, handle); err == nil {
					p.Wait(ctx)
				}
				return err
			})
			w.Finally("both stores have each event", func() error {
				if rows, keys := simpostgres.Values[string](db, "table seen"), cache.Server.Keys(); len(rows) != len(keys) {
					return fmt.Errorf("rows %v, keys %v", rows, keys)
				}
				return nil
			})
		}
	}
	t.Run("faulty", func(t *testing.T) { twins.Fails(t, "both stores", world(false)) })
	t.Run("fixed", func(t *testing.T) {
		long.Only(t)
		twins.Passes(t, world(true))
	})
}
