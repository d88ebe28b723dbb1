//go:build fencepost_integration

package stores

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

func TestPostgresSaysWhatAStatementTouches(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table a (id int primary key, n int); insert into a values (1, 0);
		create table child (a int references a on delete cascade);
		create view v as select * from a;
		create function bump() returns void language sql as 'update a set n = n + 1';
		create table events (id int);
		create function clear() returns void language sql as 'truncate events';
		create function on_event() returns trigger language plpgsql as 'begin perform bump(); return new; end';
		create trigger counted after insert on events for each row execute function on_event();
		create table moves (id int);
		create function on_moves() returns trigger language plpgsql as 'begin perform from added, a; return null; end';
		create trigger moved after insert on moves referencing new table as added execute function on_moves();
		create table parts (id int) partition by list (id); create table part1 partition of parts default`})
	statements := []storesuite.Statement{
		{SQL: "select * from a, events", Uses: "a events"},
		{SQL: "update only public.a set n = 1", Uses: "a!"},
		{SQL: "select bump ()", Uses: "a!"},
		{SQL: "with one as (select * from unnest(array[1])) update a set n = 2", Uses: "a!"},
		{SQL: "update v set n = 3", Uses: "a!"},
		{SQL: "insert into events values (1)", Uses: "a! events!"},
		{SQL: "insert into moves values (1)", Uses: "a moves!"},
		{SQL: "insert into child values (1)", Uses: "a child!"},
		{SQL: "insert into part1 values (1)", Uses: "parts!"},
		{SQL: "copy events to stdout", Uses: "events"},
		{SQL: "delete from a", Uses: "a! child!"},
		{SQL: "select md5('from a')"},
		{SQL: "truncate events", Uses: "(any)!"},
		{SQL: "select clear()", Uses: "(any)!"},
		{SQL: "begin"},
		{SQL: "insert into a values (2)", Uses: "a!"},
		{SQL: "savepoint one"},
		{SQL: "insert into a values (3)", Uses: "a!", IsUndone: true},
		{SQL: "rollback to savepoint one"},
		{SQL: "commit"},
	}
	storesuite.CheckUses(t, statements, func(w *simtest.World) (driver, source string) { return "pgx", server.In(w).URL() })
}
