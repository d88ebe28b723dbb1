package mysql

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// A write that is missed would leak into the next run.
func TestWrittenTables(t *testing.T) {
	for sql, want := range map[string]string{
		"select replace(b, 'insert into c', ''), truncate(b, 1) from a for update": "",
		"INSERT IGNORE `A` (b) SELECT * FROM c ON DUPLICATE KEY UPDATE b = 1":      "a",
		"with x as (select * from c) delete from a where b":                        "a",
		"update (select 1 where 1) x join app.a set b = 1":                         "a",
		"delete a, b from a join b using (id)":                                     "ab",
		`select 'it\'s', 1--1; replace "a" values (); -- delete from b`:            "a",
		"/* delete from b */ /*!80000 delete from a */ # delete from c":            "a",
		"create table a (id int references b (id) on delete cascade, c int)":       "",
		"show create table a; truncate b; alter table c add n int":                 "bc",
	} {
		e := effectsOf(sql)
		got := ""
		for _, table := range []string{"a", "b", "c"} {
			if e.written[table] || e.redefined[table] {
				got += table
			}
		}
		if got != want {
			t.Errorf("%s changes %q, want %q", sql, got, want)
		}
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	failure := &wire.Error{Code: 1062, Message: "Duplicate entry 'hunter2' for key 'k'"}
	for _, sql := range []string{
		`update users set password = 'a\' hunter2'`, `insert into secrets values ("hunter2", ?)`, "create user a identified by 'hunter2'",
		`select 'a\' from hunter2' as password`, `select "from hunter2" as password`,
	} {
		s := newStatement(sql)
		if shown := s.Point + s.show([]wire.Value{{Kind: wire.Text, Text: "hunter2"}}) + s.showError(failure); strings.Contains(shown, "hunter2") {
			t.Error(shown)
		}
	}
}

func TestIntervalsAreLeases(t *testing.T) {
	s := newStatement("update jobs set n = ?, until = now() + interval ? second where at < timestampadd(minute, 2, now()) - INTERVAL '1' HOUR")
	got := fmt.Sprint(s.leases([]wire.Value{{Kind: wire.Number, Text: "7"}, {Kind: wire.Number, Text: "30"}}))
	if got != "[30s 2m0s 1h0m0s]" {
		t.Error(got)
	}
}

func TestAScriptIsCutOnlyBetweenStatements(t *testing.T) {
	for sql, want := range map[string]int{
		"do 1;":                        0,
		"do ';'; /* ; */ do 2;; do 3;": 2,
		"do 1; create trigger a before insert on t for each row begin do 2; do 3; end; do 4":          1,
		"create table a (event int, `trigger` int, atomic int); alter table a add function int; do 1": 2,
		"do 1; create definer = user@host event a on schedule every 1 day do begin do 2; do 3; end":   1,
		"begin not atomic do 1; do 2; end": 0,
	} {
		if got := len(newStatement(sql).cuts); got != want {
			t.Errorf("%s: %d cuts, want %d", sql, got, want)
		}
	}
}
