//go:build fencepost_integration

package stores

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// randomAndClock has the volatile functions of pg_proc, and its stable ones without arguments, that
// draw a number or read the clock. FENCEPOST_POSTGRES_BIN chooses the version to test.
const randomAndClock = `
create extension pgcrypto; create extension "uuid-ossp"; create extension tablefunc;
create extension tsm_system_rows; create extension tsm_system_time;
create table numbers as select n, repeat('x', 1500) from generate_series(1, 1000) n;
create table calls (since int, random boolean, call text);
insert into calls values
	(14, false, 'now(), clock_timestamp(), timeofday(), statement_timestamp(), transaction_timestamp()'),
	(14, true, 'random()'), (16, true, 'random_normal()'), (17, true, 'random(1, 1e9::int), random(1, 1e30)'),
	(16, true, 'array_shuffle(array(select n from numbers))'), (16, true, 'array_sample(array(select n from numbers), 9)'),
	(14, true, 'gen_random_uuid()'), (18, true, 'uuidv4()'), (18, true, 'uuidv7(), uuidv7(''1 day'')'),
	(14, true, 'uuid_generate_v1()'), (14, true, 'uuid_generate_v1mc()'), (14, true, 'uuid_generate_v4()'),
	(14, true, 'gen_random_bytes(9)'), (14, true, 'gen_salt(''bf'')'), (14, true, 'pgp_sym_encrypt(''a'', ''b'')'),
	(14, true, 'normal_rand(3, 0, 1)'),
	(14, true, 'n from numbers tablesample bernoulli (50)'), (14, true, 'n from numbers tablesample system (50)'),
	(14, true, 'n from numbers tablesample system_rows (50)'), (14, true, 'n from numbers tablesample system_time (1)');
delete from calls where since * 10000 > current_setting('server_version_num')::int;
create function evaluate(call text, out value text) language plpgsql as $$
	begin execute format('select array_agg(r)::text from (select %s) r', call) into value; end $$;
create view started as select backend_start from pg_stat_activity`

func TestRandomAndClockFunctionsReplay(t *testing.T) {
	type result struct {
		Call, InSetup, Value string
		Random               bool
	}
	options := simpostgres.Options{Schema: randomAndClock, Setup: func(ctx context.Context, url string) error {
		db := must(pgx.Connect(ctx, url))
		must(db.Exec(ctx, "create table initial as select *, evaluate(call) as value from calls"))
		return db.Close(ctx)
	}}
	run := func(server *simpostgres.Server, seed uint64) (results []result) {
		report := must(simtest.Explore(simtest.Options{Seed: seed, Plan: "\n"}, func(w *simtest.World) {
			url := server.In(w).URL()
			w.Never("unused")
			w.Client("a", func(ctx context.Context, _ *simtest.Process) error {
				const query = "select call, value, evaluate(call), random from initial offset $1 limit 1"
				for i := 0; ; i++ {
					db := must(pgx.Connect(ctx, url)) // one each, or a call that retires it would hide another
					rows := must(pgx.CollectRows(must(db.Query(ctx, query, i)), pgx.RowToStructByPos[result]))
					if len(rows) == 0 {
						must(db.Exec(ctx, "select PG_POSTMASTER_START_TIME()"))
						return db.Close(ctx)
					}
					results = append(results, rows...)
					must(0, db.Close(ctx))
					sleep(1)
				}
			})
		}))
		if len(report.Failures) > 0 {
			t.Fatal(simtest.Describe(&report.Failures[0]))
		}
		contains(t, strings.Join(report.NotSimulated, "\n"), "pg_postmaster_start_time", "backend_start")
		if len(results) < 14 || len(report.NotSimulated) != 2 {
			t.Fatalf("%d results, and not simulated: %q", len(results), report.NotSimulated)
		}
		return results
	}
	server := twins.Postgres(t, options)
	otherSeed := run(server, 2)
	reused := run(server, 1)
	for i, fresh := range run(twins.Postgres(t, options), 1) {
		if fresh != reused[i] {
			t.Errorf("a new server gives %+v, and a used one %+v", fresh, reused[i])
		}
		if fresh.Random && (fresh.Value == otherSeed[i].Value || fresh.Value == fresh.InSetup) {
			t.Errorf("the value does not follow the seed: %+v", fresh)
		}
	}
}
