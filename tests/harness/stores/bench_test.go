//go:build fencepost_integration

package stores

import (
	"context"
	"runtime"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// counter connects a process to a store, and returns a function that increments a counter there.
type counter func(context.Context, *simtest.Process) (increment func())

func mongoCounter(w *simtest.World) counter {
	simmongo.Insert(w, "counter", bson.M{"_id": 1})
	return func(ctx context.Context, p *simtest.Process) func() {
		collection := simmongo.Database(p).Collection("counter")
		return func() { must(collection.UpdateByID(ctx, 1, bson.M{"$inc": bson.M{"n": 1}})) }
	}
}

func redisCounter(address string) counter {
	return func(ctx context.Context, _ *simtest.Process) func() {
		client := redis.NewClient(&redis.Options{Addr: address})
		return func() { must(client.Incr(ctx, "n").Result()) }
	}
}

const counterSchema = "create table counter as select 0 as n"

func postgresCounter(db *simpostgres.Database) counter {
	return func(ctx context.Context, _ *simtest.Process) func() {
		conn := must(pgx.Connect(ctx, db.URL()))
		return func() { must(conn.Exec(ctx, "update counter set n = n + $1", 1)) }
	}
}

// BenchmarkRuns runs one plan at a time: two processes increment ten times each, and one crashes.
// It also reports how much the live heap grows.
func BenchmarkRuns(b *testing.B) {
	b.Run("mongodb", func(b *testing.B) { benchmark(b, "driver.update", mongoCounter) })
	b.Run("redis", func(b *testing.B) {
		benchmark(b, "redis.incr", func(w *simtest.World) counter { return redisCounter(simredis.New(w, simredis.Options{}).Addr()) })
	})
	b.Run("real-redis", func(b *testing.B) {
		server := twins.Redis(b, simredis.Options{})
		benchmark(b, "redis.incr", func(w *simtest.World) counter { return redisCounter(server.In(w).Addr()) })
	})
	b.Run("postgres", func(b *testing.B) {
		server := twins.Postgres(b, simpostgres.Options{Schema: counterSchema})
		benchmark(b, "postgres.update.counter", func(w *simtest.World) counter { return postgresCounter(server.In(w)) })
	})
}

func benchmark(b *testing.B, point string, store func(*simtest.World) counter) {
	options := simtest.Options{Plan: "fault crash process=a position=unanswered span=5s point=" + point}
	run := func() {
		report, err := simtest.Explore(options, func(w *simtest.World) {
			connect := store(w)
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
					increment := connect(ctx, p)
					for range 10 {
						increment()
						sleep(1)
					}
					return nil
				})
			}
		})
		if err != nil || len(report.Failures)+len(report.NotTriggered) > 0 {
			b.Fatal(report, err)
		}
	}
	run()
	before := liveHeap()
	for b.Loop() {
		run()
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "runs/s")
	b.ReportMetric((liveHeap()-before)/1024, "KiB-growth")
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
