//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const (
	auditFunction = "function audit() returns trigger language plpgsql as 'begin return new; end'"
	auditTrigger  = "create trigger audit before insert on t for each row execute function audit()"
	resetSchema   = `create table t (id serial primary key, note text); insert into t (note) values ('seed');
		create index i on t (note); create type mood as enum ('ok'); create role other;
		create materialized view m as select count(*) from t; create ` + auditFunction + ";" + auditTrigger
)

// observations are what a new session can see of earlier ones.
var observations = []string{
	"select current_setting('app.tenant', true), current_user, pg_my_temp_schema() = 0",
	"select name, setting from pg_settings where source <> 'default' or name ~ '[.]' order by 1",
	"select count(*) from pg_stat_activity where backend_type = 'client backend'",
	"select count(*) from pg_locks where locktype = 'advisory'",
	"select (select count(*) from pg_listening_channels()), (select count(*) from pg_cursors where is_holdable)",
	"select name from pg_prepared_statements where from_sql",
	"select rolname from pg_roles order by 1",
	"select nspname, nspacl from pg_namespace where nspname !~ '^pg_' order by 1",
	"select relname, relacl, obj_description(oid) from pg_class where relnamespace = 'public'::regnamespace order by 1",
	"select table_name, column_name, column_default from information_schema.columns where table_schema = 'public' order by 1, 2",
	"select proname, prosrc from pg_proc where pronamespace = 'public'::regnamespace order by 1",
	"select tgname, tgenabled from pg_trigger order by 1",
	"select enum_range(null::mood), (table m), nextval('t_id_seq'), (select count(*) from pg_largeobject_metadata)",
	"select count(*) from pg_stats where tablename = 't'",
	"table t",
}

// inWorld runs a function as the only process of a run.
func inWorld(t testing.TB, server *simpostgres.Server, run func(ctx context.Context, connect func() *pgx.Conn)) {
	report := must(simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		db := server.In(w)
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			run(ctx, func() *pgx.Conn { return must(pgx.Connect(ctx, db.URL())) })
			return nil
		})
	}))
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
}

func observe(ctx context.Context, conn *pgx.Conn) (seen []string) {
	for _, query := range observations {
		result := must(conn.PgConn().Exec(ctx, query).ReadAll())[0]
		for _, row := range result.Rows {
			if name := string(row[0]); !slices.Contains(all("config_file", "data_directory", "hba_file", "ident_file"), name) {
				seen = append(seen, fmt.Sprintf("%.30s: %#q %v", query, row, row[0] == nil))
			}
		}
	}
	return seen
}

func TestPlansOfDroppedFunctionsDoNotPileUp(t *testing.T) {
	const runs = 60
	server := twins.Postgres(t, simpostgres.Options{})
	var most int
	for range runs {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			conn := connect()
			must(conn.Exec(ctx, "create function f() returns int language plpgsql as 'begin return (select 42); end'; select f()"))
			const count = "select count(*) from pg_backend_memory_contexts where name = 'CachedPlanSource' and ident ~ '^[^;]{0,10}select 42'"
			var plans int
			must(0, conn.QueryRow(ctx, count).Scan(&plans))
			most = max(most, plans)
		})
	}
	if most == 0 || most > runs/3 {
		t.Errorf("a backend has %d plans of the function", most)
	}
}

// After each statement, the next run must see what the first connection to a new server saw.
func TestNothingOutlivesARun(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: resetSchema})
	look := func() (seen []string, started string) {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			conn := connect()
			seen = observe(ctx, conn)
			must(0, conn.QueryRow(ctx, "select pg_postmaster_start_time()::text").Scan(&started))
		})
		return seen, started
	}
	fresh, started := look()
	for _, c := range []struct {
		statement string
		restarts  bool
	}{
		{"set app.tenant = 'a'", false},
		{"select set_config('app.tenant', 'a', true)", false},
		{"load 'auto_explain'", false},
		{"set role other; set work_mem = 100; listen c; prepare p as select; declare c cursor with hold for select", false},
		{"create temp table scratch (); select pg_advisory_lock(1)", false},
		{"create index if not exists i on t (note); alter table t add column if not exists note text", false},
		{"drop trigger audit on t; create or replace " + auditFunction + ";" + auditTrigger, false},
		{"create table u (); drop table u; alter sequence t_id_seq restart 7", false},
		{"alter table t add column extra int", true},
		{`create schema s; create type s.e as enum ('x'); create table u (id serial primary key, e s.e, t int references t);
			create view v as table u; create index on t (id, note); create function f() returns int as 'select 1' language sql;
			insert into u (t) values (1); create extension pg_trgm`, false},
		{"alter table t disable trigger audit", true},
		{"alter type mood add value 'new'", true},
		{"create or replace function audit() returns trigger language plpgsql as 'begin return null; end'", true},
		{"grant all on t to other; comment on table t is 'x'", true},
		{"grant create on schema public to other", true},
		{"drop index i", true},
		{"insert into t default values; refresh materialized view m", true},
		{"do 'begin create role third; end'", true},
		{"do 'begin analyze t; end'", true},
		{"alter database postgres set work_mem = 100", true},
		{"alter system set work_mem = 100", true},
		{"select lo_create(0)", true},
	} {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			connect() // the next run has one session, so one backend stays spare
			must(connect().Exec(ctx, c.statement))
			must(connect().Exec(ctx, "select"))
		})
		before := started
		var seen []string
		if seen, started = look(); !slices.Equal(seen, fresh) {
			t.Errorf("after %s:\n%s", c.statement, slices.DeleteFunc(seen, func(s string) bool { return slices.Contains(fresh, s) }))
		}
		if restarted := started != before; restarted != c.restarts {
			t.Errorf("after %s: restarted %t", c.statement, restarted)
		}
	}
}

func TestASessionInheritsNoSettingWithinARun(t *testing.T) {
	inWorld(t, twins.Postgres(t, simpostgres.Options{}), func(ctx context.Context, connect func() *pgx.Conn) {
		first := connect()
		must(first.Exec(ctx, "set app.tenant = 'a'"))
		must(0, first.Close(ctx))
		time.Sleep(time.Second)
		var tenant *string
		if must(0, connect().QueryRow(ctx, "select current_setting('app.tenant', true)").Scan(&tenant)); tenant != nil {
			t.Errorf("the setting is %q, not NULL", *tenant)
		}
	})
}

// BenchmarkMigrations measures a run that starts with a statement, and then inserts a row.
func BenchmarkMigrations(b *testing.B) {
	server := twins.Postgres(b, simpostgres.Options{Schema: resetSchema})
	for _, c := range [][2]string{
		{"plain", "select 1"},
		{"no-op", "create index if not exists i on t (note); alter table t add column if not exists note text"},
		{"recreated-trigger", "drop trigger audit on t;" + auditTrigger},
		{"new-table", "create table if not exists fresh (id int primary key)"},
		{"new-column", "alter table t add column extra int"},
	} {
		b.Run(c[0], func(b *testing.B) {
			for b.Loop() {
				inWorld(b, server, func(ctx context.Context, connect func() *pgx.Conn) {
					conn := connect()
					must(conn.Exec(ctx, c[1]))
					must(conn.Exec(ctx, "insert into t (note) values ('x')"))
				})
			}
		})
	}
}

// A listing of the state keeps the definitions for as long as the version is the same, and not 0.
func TestSchemaVersionFollowsCommittedDDL(t *testing.T) {
	inWorld(t, twins.Postgres(t, simpostgres.Options{}), func(ctx context.Context, connect func() *pgx.Conn) {
		early := connect()
		late := connect()
		var last int64
		for _, step := range []struct {
			conn      *pgx.Conn
			sql, want string
		}{
			{early, "create table a (n int)", "new"},
			{early, "insert into a values (1), (1)", "same"},
			{early, "begin; create table b ()", "none"},
			{late, "create table c ()", "none"},
			{early, "commit", "new"},
			{early, "set session_replication_role = replica; drop table b", "new"},
			{early, "create unique index concurrently on a (n)", "none"},
		} {
			_, _ = step.conn.Exec(ctx, step.sql) // the last one fails on purpose
			var version int64
			must(0, late.QueryRow(ctx, "select information_schema.fencepost_schema_version()").Scan(&version))
			got := "new"
			switch version {
			case 0:
				got = "none"
			case last:
				got = "same"
			}
			if got != step.want {
				t.Errorf("after %s the version is %s, want %s", step.sql, got, step.want)
			}
			last = max(last, version)
		}
	})
}
