//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// restoreSchema has a table with rows behind each way in which a statement can reach one.
const restoreSchema = `create extension pg_trgm;
	create table users (id int primary key, name text);
	create index on users using gin (name gin_trgm_ops);
	create index on users using hash (name);
	create view people as table users;
	create table cards (id int primary key, owner int references users on delete cascade);
	create table empty (id int primary key, owner int references users);
	create table audit (note text);
	create function note() returns trigger language plpgsql as 'begin update audit set note = 1; return new; end';
	create trigger note before insert on empty for each row execute function note();
	create table parts (id int primary key) partition by range (id);
	create table low partition of parts for values from (0) to (10) partition by range (id);
	create table lowest partition of low for values from (0) to (10);
	create table parent (id int);
	create table child () inherits (parent);
	create schema other;
	create unlogged table other."it's \ odd" (id int primary key);
	insert into users values (1, 'ada'), (2, 'bob');
	insert into cards values (1, 2);
	insert into audit values ('seed');
	insert into parts values (1);
	insert into child values (1);
	insert into other."it's \ odd" values (1)`

// describeData returns what could tell restored tables from fresh ones: the rows with their places,
// the sizes, the planner's estimates, and where a new row goes.
func describeData(ctx context.Context, conn *pgx.Conn) (seen []string) {
	queries := []string{"begin; insert into users values (-1, 'new'); insert into empty values (-1)"}
	for _, table := range all("users", "cards", "empty", "audit", "parts", "parent", `other."it's \ odd"`) {
		queries = append(queries, "select ctid, t::text from "+table+" t", "explain select from "+table)
	}
	queries = append(queries,
		`select relname, relpages, reltuples, pg_relation_size(oid) from pg_class
			where relnamespace::regnamespace::text in ('public', 'other') order by 1`,
		"select count(*) from pg_stat_activity where backend_type = 'client backend'",
		"set local enable_seqscan = off; select id from users where id < 3 order by id",
		"select id from users where name = 'bob'",
		"select id from users where name like '%ada%'",
		"select id from empty where id < 3 order by id")
	for _, query := range queries {
		for _, result := range must(conn.PgConn().Exec(ctx, query).ReadAll()) {
			seen = append(seen, fmt.Sprintf("%.50s: %q", query, result.Rows))
		}
	}
	return seen
}

func TestEveryWriteIsUndoneWithoutARestart(t *testing.T) {
	// So many names make the statement of the reset longer than pg_stat_activity keeps.
	var manyTables, manyWrites string
	for i := range 20 {
		name := fmt.Sprint(strings.Repeat("long", 15), i)
		manyTables += "; create table " + name + " (id int)"
		manyWrites += "delete from " + name + ";"
	}
	server := twins.Postgres(t, simpostgres.Options{Schema: restoreSchema + manyTables})
	look := func() (seen []string) {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			conn := connect()
			var started string
			must(0, conn.QueryRow(ctx, "select pg_postmaster_start_time()::text").Scan(&started))
			seen = append(describeData(ctx, conn), "the server started at "+started)
		})
		return seen
	}
	fresh := look()
	for _, statement := range []string{
		"insert into users select i, md5(i::text) from generate_series(3, 3000) i; select from users where id = 2999",
		"insert into empty select generate_series(1, 1000); set enable_seqscan = off; select from empty where id = 7",
		"update users set name = (select string_agg(md5(i::text), '') from generate_series(1, 200) i)",
		"begin; insert into cards values (2, 1); rollback",
		"insert into cards values (2, 1); select pg_terminate_backend(pg_backend_pid())",
		"delete from people where id = 2",
		"with gone as (delete from cards returning id) select from gone",
		"copy cards (id) from program 'echo 5'",
		"insert into parts values (2)",
		"delete from lowest",
		"update parent set id = 2",
		`delete from other."it's \ odd"`,
		"do 'begin truncate audit; end'",
		"create index on cards (owner)",
		"do 'begin reindex table cards; end'",
		manyWrites,
	} {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			_, err := connect().Exec(ctx, statement)
			if mustFail := strings.Contains(statement, "terminate"); mustFail != (err != nil) {
				t.Errorf("%s: %v", statement, err)
			}
		})
		if seen := look(); !slices.Equal(seen, fresh) {
			t.Errorf("after %s:\n%s", statement, slices.DeleteFunc(seen, func(s string) bool { return slices.Contains(fresh, s) }))
		}
	}
}

func TestTriggerThatAlsoFiresInARestoreLeavesEachRunTheSameRows(t *testing.T) {
	const schema = `create table orders (id int); insert into orders values (1);
		create table totals (n int); insert into totals values (0);
		create function add() returns trigger language plpgsql as 'begin update public.totals set n = n + 1; return new; end';
		create trigger add after insert on orders for each row execute function add();
		alter table orders enable always trigger add`
	server := twins.Postgres(t, simpostgres.Options{Schema: schema})
	var totals [2]int
	for i := range totals {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			must(0, connect().QueryRow(ctx, "update orders set id = 2 returning (table totals)").Scan(&totals[i]))
		})
	}
	if totals[0] != totals[1] {
		t.Errorf("the runs begin with %d", totals)
	}
}

// A new backend, or a new file for each table and index, costs more than most runs.
func TestRunsShareTheirBackendAndTheFilesOfTheirTables(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: restoreSchema})
	var used [2]struct{ pid, file int }
	for i := range used {
		inWorld(t, server, func(ctx context.Context, connect func() *pgx.Conn) {
			conn := connect()
			var limit float32
			const query = "select pg_backend_pid(), pg_relation_filenode('users')::int, show_limit()"
			must(0, conn.QueryRow(ctx, query).Scan(&used[i].pid, &used[i].file, &limit))
			if limit != 0.3 {
				t.Errorf("a session begins with the limit %v", limit)
			}
			must(conn.Exec(ctx, "set pg_trgm.similarity_threshold = 0.9; insert into users values (3, 'eve')"))
		})
	}
	if used[0] != used[1] {
		t.Errorf("the runs had %+v", used)
	}
}

// BenchmarkProductSchema measures a run that writes two of 40 tables. Ten of them begin with rows.
func BenchmarkProductSchema(b *testing.B) {
	schema := restoreSchema
	for i := range 32 {
		schema += fmt.Sprintf("; create table t%d (id serial primary key, owner int references users, note text unique)", i)
		if i < 4 {
			schema += fmt.Sprintf("; insert into t%d (note) select generate_series(1, 50)", i)
		}
	}
	server := twins.Postgres(b, simpostgres.Options{Schema: schema})
	for b.Loop() {
		inWorld(b, server, func(ctx context.Context, connect func() *pgx.Conn) {
			must(connect().Exec(ctx, "insert into users values (3, 'eve'); insert into t9 (owner) values (3)"))
		})
	}
}
