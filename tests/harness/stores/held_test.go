//go:build fencepost_integration

package stores

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/backend/postgres"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestHeldListsOnlyIdleSessionsOfLivePrograms(t *testing.T) {
	twins.NeedRuntime(t)
	if err := postgres.Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	cluster := must(postgres.NewCluster(postgres.Config{Schema: "create function take() returns void language sql as 'select pg_advisory_lock(1)'"}))
	defer cluster.Close()
	const vanishes = "fault silent-crash process=a point=postgres.select position=after"
	for _, c := range []struct {
		sql, plan string
		want      []string
	}{
		{sql: "select pg_advisory_lock(1), pg_try_advisory_lock_shared(2)", want: all(state.AdvisoryLock, state.AdvisoryLock)},
		{sql: "select take()", want: all(state.AdvisoryLock)},
		{sql: "begin; select pg_advisory_xact_lock(1)", want: all(state.OpenTransaction)},
		{sql: "begin; select 1/0", want: all(state.OpenTransaction)},
		{sql: "select take(), pg_advisory_unlock(1)"},
		{sql: "begin; select take(), pg_sleep(4)"},
		{sql: "select take()", plan: vanishes},
	} {
		run := func(asks bool) (held []string, hash string) {
			report := must(simtest.Explore(simtest.Options{Plan: "\n" + c.plan}, func(w *simtest.World) {
				server := must(cluster.Attach(w.Stores(), "postgres.invalid:5432", true))
				w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
					conn := must(pgx.Connect(ctx, "postgres://postgres.invalid?sslmode=disable"))
					_, _ = conn.Exec(ctx, c.sql) // one case fails on purpose
					sleep(5)
					_, _ = conn.Exec(ctx, "select generate_series(1, (random() * 1000)::int)") // shows the seed
					return nil
				})
				w.Go("b", func(context.Context, *simtest.Process) error {
					sleep(2)
					if asks {
						for _, hold := range server.Held() {
							held = append(held, hold.What)
						}
					}
					return nil
				})
			}))
			return held, report.Journal.Hash()
		}
		held, hash := run(true)
		if _, unasked := run(false); !slices.Equal(held, c.want) || hash != unasked {
			t.Errorf("%s %s: %q, want %q; the same run: %t", c.sql, c.plan, held, c.want, hash == unasked)
		}
	}
}
