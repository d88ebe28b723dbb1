//go:build fencepost_integration

package stores

// What a program must not notice of the way in which PostgreSQL takes its turns.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

type twoSessions = func(ctx context.Context, a, b *pgx.Conn)

func withTwoSessions(server *simpostgres.Server, use twoSessions) error {
	report, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		url := server.In(w).URL()
		w.Never("unused")
		w.Client("app", func(ctx context.Context, _ *simtest.Process) error {
			use(ctx, must(pgx.Connect(ctx, url+"&application_name=a")), must(pgx.Connect(ctx, url)))
			return nil
		})
	})
	if err == nil && len(report.Failures) > 0 {
		return fmt.Errorf("%s", simtest.Describe(&report.Failures[0]))
	}
	return err
}

func TestTurnsOfPostgres(t *testing.T) {
	mappings := func() int { return strings.Count(string(must(os.ReadFile("/proc/self/maps"))), "fencepost-pg") }
	before := mappings()
	t.Cleanup(func() {
		if after := mappings(); after > before {
			t.Errorf("%d mappings outlive their servers", after-before)
		}
	})
	server := twins.Postgres(t, simpostgres.Options{})
	var got string
	expect := func(want string, use twoSessions) {
		t.Helper()
		got = ""
		if err := withTwoSessions(server, use); err != nil || got != want {
			t.Errorf("got %.100q and %v, want %.100q", got, err, want)
		}
	}
	expect("-- ping 7", func(ctx context.Context, a, b *pgx.Conn) {
		time.Sleep(3 * time.Second)
		must(0, a.Ping(ctx))
		time.Sleep(7 * time.Second)
		const query = "select query || ' ' || extract(epoch from now() - state_change)::int from pg_stat_activity where application_name = 'a'"
		must(0, b.QueryRow(ctx, query).Scan(&got))
	})
	expect("true true false ", func(ctx context.Context, a, _ *pgx.Conn) {
		must(a.Exec(ctx, "select set_config('idle_session_timeout', '5s', false)"))
		for _, seconds := range []time.Duration{4, 4, 6} {
			time.Sleep(seconds * time.Second)
			got += fmt.Sprint(a.Ping(ctx) == nil, " ")
		}
	})
	expect("TEI", func(ctx context.Context, a, _ *pgx.Conn) {
		for _, sql := range []string{"begin", "select 1/0", "rollback"} {
			a.Exec(ctx, sql)
			must(0, a.Ping(ctx))
			got += string(a.PgConn().TxStatus())
		}
	})
	expect("7 26000", func(ctx context.Context, a, _ *pgx.Conn) {
		unnamed := a.PgConn()
		for range 2 { // as lib/pq does
			must(0, a.Ping(ctx))
			must(unnamed.Prepare(ctx, "", "select 7", nil))
			got = string(unnamed.ExecPrepared(ctx, "", nil, nil, nil).Read().Rows[0][0])
		}
		must(0, a.Ping(ctx))
		if gone, ok := errors.AsType[*pgconn.PgError](unnamed.ExecPrepared(ctx, "", nil, nil, nil).Read().Err); ok {
			got += " " + gone.Code
		}
	})
	expect("false", func(ctx context.Context, a, b *pgx.Conn) {
		var pid int
		must(0, a.QueryRow(ctx, "select pg_backend_pid()").Scan(&pid))
		must(b.Exec(ctx, "select pg_terminate_backend($1)", pid))
		got = fmt.Sprint(a.Ping(ctx) == nil)
	})

	// The error of a backend that is only missed after a timeout would be another.
	err := withTwoSessions(server, func(ctx context.Context, a, _ *pgx.Conn) {
		a.Exec(ctx, "do $$ begin execute format('copy (select) to program %L', 'kill -9 ' || pg_backend_pid()); end $$")
	})
	contains(t, fmt.Sprint(err), "a backend has crashed")

	large := strings.Repeat("more than one buffer ", 50_000)
	expect(large, func(ctx context.Context, a, _ *pgx.Conn) {
		must(0, a.QueryRow(ctx, "select $1::text", large).Scan(&got))
	})
}

// BenchmarkPolls is a run of 1,000 empty polls, each after the ping of a pool. pgx names its
// statements, and lib/pq does not.
func BenchmarkPolls(b *testing.B) {
	server := twins.Postgres(b, simpostgres.Options{Schema: "create table jobs (id int)"})
	poll := func(mode pgx.QueryExecMode) func(*testing.B) {
		return func(b *testing.B) {
			for b.Loop() {
				must(0, withTwoSessions(server, func(ctx context.Context, db, _ *pgx.Conn) {
					for range 1000 {
						time.Sleep(10 * time.Millisecond)
						must(0, db.Ping(ctx))
						must(db.Exec(ctx, "select from jobs where id > $1", mode, 0))
					}
				}))
			}
		}
	}
	b.Run("named", poll(pgx.QueryExecModeCacheStatement))
	b.Run("unnamed", poll(pgx.QueryExecModeDescribeExec))
}
