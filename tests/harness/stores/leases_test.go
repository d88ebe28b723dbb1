//go:build fencepost_integration

package stores

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestFaultsOutlastVisibilityTimeoutsInRedis(t *testing.T) {
	for _, line := range []string{ // worlds begin at 1767225600
		"xautoclaim s g a 120000 0",
		"xclaim s g a 120000 1-0",
		"xpending s g idle 120000 - + 1",
		"zadd leases 1767225720 job",
		"zrangebyscore claims -inf (1767225480000",
		"eval return(1) 0 1767225720000000000",
	} {
		t.Run(strings.Fields(line)[0], func(t *testing.T) {
			outlastsLease(t, func(*simtest.World) func(context.Context) error {
				memory := redistest.NewMemory()
				must(memory.XGroupCreateMkStream(context.Background(), "s", "g", "0").Result())
				return func(ctx context.Context) error {
					commands(line)(&rd{ctx, memory.Client, func(...any) {}})
					return nil
				}
			})
		})
	}
}

func testIntervals(t *testing.T, server *simpostgres.Server) {
	for interval, args := range map[string][]any{
		"interval '2 minutes'":           nil,
		"interval '120000 milliseconds'": nil,
		"interval '00:02:00'":            nil,
		"INTERVAL '2' MINUTE":            nil,
		"$1":                             {2 * time.Minute},
		"$1::interval":                   {"2 minutes"},
		"cast($1 as interval)":           {"2m0s"},
		"$1::int * interval '1 second'":  {120},
		"interval '1 ms' * $1":           {120000},
		"make_interval(mins => $1)":      {2},
		"($1 || ' seconds')::interval":   {"120"},
	} {
		t.Run(interval, func(t *testing.T) {
			outlastsLease(t, func(w *simtest.World) func(context.Context) error {
				db := server.In(w)
				return func(ctx context.Context) error {
					conn, err := pgx.Connect(ctx, db.URL())
					if err == nil {
						_, err = conn.Exec(ctx, "select now() + "+interval, args...)
					}
					return err
				}
			})
		})
	}
}
