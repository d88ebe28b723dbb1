package mysql

import (
	"context"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

const linkedTables = `
create table parent (id int auto_increment primary key, n int, key (n));
create table child (id int auto_increment primary key, owner int, foreign key (owner) references parent (id) on delete cascade);
create table audit (id bigint auto_increment primary key, note text) auto_increment = 70;
create table watched (n int);
create trigger z_first after insert on watched for each row begin insert into audit (note) values ('z'); end;
create trigger a_second after insert on watched for each row insert into audit (note) values ('a');
create view inner_view as select * from parent;
create view an_outer_view as select * from inner_view;
create procedure forget() delete from audit;
create function logged() returns int begin insert into audit () values (); return 1; end;
insert into parent values (1, 1), (2, 2), (9, 9); insert into child values (1, 1); insert into watched values (1);
delete from parent where id = 9;`

const oddTables = `
create table kinds (f float, d double, m decimal(30, 10), b bit(9), v varbinary(9), s varchar(20), l text charset latin1, j json,
	e enum('2', '1'), ts timestamp(6) null, tm time, y year, p point, z int(4) zerofill, g double as (d * 2), hidden int invisible);
insert into kinds (f, d, m, b, v, s, l, j, e, ts, tm, y, p, z, hidden) values (1.2345678, 0.1e-200, 12345678901234567890.5, 257,
	x'00ff27', 'it''s \\ 😀', 'é', '{"a": "\\"b"}', '1', now(6), '-100:00:01', 2001, point(1, 2), 7, 8);
insert into kinds () values ();
create table ` + "`odd-name`" + ` (id int auto_increment primary key, s text, fulltext (s));
create table collated (inherited varchar(9) not null, e enum('a b'), same text collate utf8mb4_unicode_ci,
	different text collate utf8mb4_bin, last text) collate utf8mb4_unicode_ci;
create table legacy (id int auto_increment primary key) engine MyISAM;
create table parts (id int auto_increment primary key) partition by hash (id) partitions 2;
create database other; create table other.parent (n int);
set global innodb_lock_wait_timeout = 7;`

func describeAll(s session) (text string) {
	for table := range strings.FieldsSeq(s.do("show tables") + " other.parent") {
		table = strings.Replace("`"+table+"`", ".", "`.`", 1)
		text += s.do("show create table "+table) + "\n" + s.do("select * from "+table) + "\n"
	}
	return text + s.do("show databases") + s.do("select f + 0e0, hidden from kinds") + s.do("show create procedure forget") +
		s.do("select trigger_name from information_schema.triggers where trigger_schema = 'app' order by action_order") +
		s.do("select @@innodb_lock_wait_timeout, @@sql_mode, @@collation_database, count(*) from mysql.user")
}

func TestEachRunBeginsWithWhatSetupLeft(t *testing.T) {
	var want string
	server := simmysql.Start(t, simmysql.Options{Schema: linkedTables + oddTables, Setup: func(_ context.Context, dsn string) error {
		want = describeAll(connect(dsn))
		return nil
	}})
	for _, change := range []string{
		"insert into parent () values ()",
		"begin; insert into child () values (); rollback",
		"delete from an_outer_view",
		"insert into watched values (2)",
		"call forget()",
		"select logged()",
		"update kinds set hidden = 1; insert other.parent set n = 1",
		"insert into `odd-name` () values (); insert into legacy () values (); insert into parts () values ()",
		"truncate audit",
		"alter table parent add extra int",
		"rename table parent to elder; delete from elder",
		"create table fresh (id int primary key, foreign key (id) references parent (id)); create database third",
		"drop trigger z_first; drop view inner_view; drop procedure forget",
		"prepare hidden from 'delete from child'; execute hidden",
		"/*!50000 delete from child */",
		"drop database app; create database app",
		"alter database character set latin1",
		"set global sql_mode = 'ANSI', global innodb_lock_wait_timeout = 1",
		"create user guest identified by 'x'; grant select on app.* to guest; flush privileges",
		"xa start 'x'; delete from child; xa end 'x'; xa prepare 'x'",
	} {
		var got string
		run(t, server, noFaults, func(db *simmysql.Database) { connect(db.DSN()).do(change) })
		run(t, server, noFaults, func(db *simmysql.Database) { got = describeAll(connect(db.DSN())) })
		if got != want {
			t.Fatalf("after %s:\n%s\nwant:\n%s", change, got, want)
		}
	}
}

func TestStatementsNameTheirTables(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: linkedTables})
	insert := "insert into audit values (9, '')"
	// The words of these say too much, and only MySQL corrects them.
	corrected := []storesuite.Statement{
		{SQL: "select n as audit from parent", Uses: "parent"},
		{SQL: "update watched set n = 7", Uses: "watched!"}, // its triggers are for inserts
	}
	run(t, server, noFaults, func(db *simmysql.Database) {
		if strings.Contains(connect(db.DSN()).do("select version()"), "MariaDB") {
			insert += " returning id" // as GORM does there
			corrected = nil
		}
	})
	storesuite.CheckUses(t, append(corrected, []storesuite.Statement{
		{SQL: insert, Uses: "audit!"},
		{SQL: "select 'audit' from an_outer_view join `app`.`child`", Uses: "child parent"},
		{SQL: "insert into watched select n from parent", Uses: "audit! parent watched!"},
		{SQL: "insert into child values (5, 2)", Uses: "child! parent"},
		{SQL: "delete from parent where id in (select n from watched)", Uses: "child! parent! watched"},
		{SQL: "select * from audit for update", Uses: "audit"},
		{SQL: "call forget()", Uses: "audit!"},
		{SQL: "select logged()", Uses: "audit!"},
		{SQL: "begin"},
		{SQL: "insert into audit values (1, '')", Uses: "audit!"},
		{SQL: "savepoint s"},
		{SQL: "insert into audit values (2, '')", Uses: "audit!", IsUndone: true},
		{SQL: "rollback to s"},
		{SQL: "commit"},
		{SQL: "start transaction"},
		{SQL: "insert into audit values (3, '')", Uses: "audit!", IsUndone: true},
		{SQL: "rollback"},
	}...), func(w *simtest.World) (string, string) { return "mysql", server.In(w).DSN() })
}
