//go:build fencepost_integration

package stores

// A leader holds an advisory lock, and never checks that its session is alive. The fixed twin does
// so before each round.

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func lead(ctx context.Context, p *simtest.Process, leaders *simtest.Holders, fixed bool) error {
	config := must(pgx.ParseConfig("postgres://app@127.0.0.1:28300/app?sslmode=disable&connect_timeout=5"))
	config.DialFunc = simmongo.Dialer().DialContext
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "select pg_advisory_lock(7)"); err != nil {
		return err
	}
	sleep(3) // for the previous leader to notice
	for range 10 {
		if fixed {
			pingCtx, cancel := context.WithTimeout(ctx, time.Second)
			err := conn.Ping(pingCtx)
			if cancel(); err != nil {
				return err
			}
		}
		leaders.Enter(p)
		sleep(1)
		leaders.Leave(p)
	}
	return nil
}

func TestAdvisory(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Addr: "127.0.0.1:28300"})
	world := func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			server.In(w)
			leaders := w.AtMostOne("one node leads")
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error { return lead(ctx, p, leaders, fixed) })
			}
		}
	}
	t.Run("faulty", func(t *testing.T) { twins.Fails(t, "one node leads", world(false)) })
	t.Run("fixed", func(t *testing.T) {
		long.Only(t)
		twins.Passes(t, world(true))
	})
}
