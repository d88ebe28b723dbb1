//go:build fencepost_integration

package stores

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// Two workers send one statement each, in autocommit. Without arguments pgx sends a simple query.
func TestStatementsOverlap(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table charges (key text);
		create table unique_charges (key text primary key);
		create table jobs as select 1 as id, null::text as owner`})
	world := func(statement string, args ...any) func(*simtest.World) {
		return func(w *simtest.World) {
			db, once := server.In(w), w.AtMostOnce("one worker wins")
			for _, name := range all("a", "b") {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
					conn, err := pgx.Connect(ctx, db.URL())
					if err != nil {
						return err
					}
					tag, err := conn.Exec(ctx, statement, args...)
					if err == nil && tag.RowsAffected() == 1 {
						once.Did(p, "job")
					}
					return err
				})
			}
		}
	}
	t.Run("insert", func(t *testing.T) {
		twins.Check(t, "one worker wins",
			world("insert into charges select 'k' where not exists (table charges)"),
			world("insert into unique_charges values ('k') on conflict do nothing"))
	})
	t.Run("claim", func(t *testing.T) {
		const claim = "update jobs set owner = $1 where id = (select id from jobs where owner is null limit 1"
		twins.Check(t, "one worker wins", world(claim+")", "me"), world(claim+" for update skip locked)", "me"))
	})
}
