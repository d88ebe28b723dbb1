package mysql

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

// checkNewTwins is checkTwins for a fault that a likely run must find.
func checkNewTwins(t *testing.T, schema, story string, twin func(isFixed bool) application) {
	t.Helper()
	faulty, fixed := twin(false), twin(true)
	faulty.server = simmysql.Start(t, simmysql.Options{Schema: schema})
	fixed.server = faulty.server
	storesuite.MustFind(t, simtest.Options{Quick: true}, faulty.service, story)
	servicetest.Check(t, simtest.Options{}, fixed.service)
}

// The faulty twin repeats only the statement, as is right after a lock's timeout.
func TestADeadlockRollsBackTheWholeTransaction(t *testing.T) {
	checkNewTwins(t, oneTable, "finding 1: …\n…update t set n = 2 where id = ?…\nwhen …failed call…", func(isFixed bool) application {
		return application{paths: []string{"/move"}, serve: func(db *sql.DB, _ int) error {
			tx, err := db.Begin()
			if err != nil {
				return err
			}
			defer tx.Rollback()
			for i, id := range []int{10, 20} {
				update := fmt.Sprintf("update t set n = %d where id = ?", 1+i)
				_, err := tx.Exec(update, id)
				if hasCode(err, 1213) && !isFixed {
					_, err = tx.Exec(update, id)
				}
				if err != nil {
					return err
				}
			}
			return tx.Commit()
		}}
	})
}

func TestAnInjectedDeadlockIsWhatARivalCauses(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	converse := func(begin string, hasRival bool, plan string) (answers []string) {
		run(t, server, simtest.Options{Plan: "\n" + plan}, func(db *simmysql.Database) {
			victim, rival := connect(db.DSN()), connect(db.DSN())
			victim.do(begin)
			victim.do("update t set n = 1 where id = 10")
			victim.do("savepoint a")
			if hasRival { // which writes more, so that the server spares it
				rival.do("begin; insert into t values (31, 0), (32, 0), (33, 0); update t set n = 5 where id = 20")
				go rival.do("update t set n = 5 where id = 10; rollback")
				time.Sleep(time.Second)
			}
			_, err := victim.try("update t set n = 2 where id = ?", []any{20})
			answers = []string{fmt.Sprint(err)}
			time.Sleep(time.Second)
			for _, next := range []string{"select n from t", "rollback to a", "update t set n = 3 where id = 20", "rollback", "select n from t"} {
				answers = append(answers, victim.ask(next))
			}
		})
		return answers
	}
	for _, begin := range []string{"begin", "set autocommit = 0"} {
		want := converse(begin, true, "")
		got := converse(begin, false, "deadlock process=client point=mysql.update.t occurrence=2")
		if !slices.Equal(got, want) || !strings.Contains(got[0], "1213") {
			t.Errorf("after %s: got %q, want %q", begin, got, want)
		}
	}
}

// A "!" marks each statement that can be the victim.
func TestOnlyAFurtherLockCanDeadlock(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable + "; create table u (id int primary key); create table m (id int) engine MyISAM"})
	for _, script := range []string{
		"update t set n = 1 where id = 10; update t set n = 1 where id = 20",
		"begin; select n from t where id = 10; update t set n = 1 where id = 20; !update t set n = 1 where id = 10",
		"begin; select n from t where id = 10 for update; update t set n = 1 where id = 10; !delete from u; !insert into t (n) values (1)",
		"begin; select n from t where id in (10, 20) for update; update t set n = 1 where id = 10; update t set n = 1 where id = 20",
		"begin; delete from u; insert into m values (1); select n from t for update skip locked; commit; delete from t",
	} {
		statements := strings.Split(script, "; ")
		report := run(t, server, noFaults, func(db *simmysql.Database) {
			s := connect(db.DSN())
			for _, statement := range statements {
				s.do(strings.TrimPrefix(statement, "!"))
			}
		})
		calls := slices.DeleteFunc(search.Sites(report.Journal), func(s search.Site) bool {
			return !s.Call || !s.Of("mysql") || s.Verb == "connect"
		})
		for i, statement := range statements {
			expect(t, statement+" of "+script, calls[i].Has(operation.MayDeadlock), strings.HasPrefix(statement, "!"))
		}
	}
}

// The faulty twin takes the first table for a sign that the whole file has run.
func TestAMigrationFileStopsBetweenItsStatements(t *testing.T) {
	const file = "create table if not exists u (mail char(9)); create table if not exists v (id int primary key)"
	twinOf := func(isFixed bool) application {
		a := application{paths: []string{"/mail"}, parameters: "&multiStatements=true"}
		a.start = func(db *sql.DB) error {
			if err := execAll(db, "select mail from u"); !isFixed && !hasCode(err, 1146) {
				return err
			}
			return execAll(db, file)
		}
		a.serve = func(db *sql.DB, _ int) error { return execAll(db, "insert ignore into v values (1)") }
		return a
	}
	checkNewTwins(t, oneTable, "finding 1: …\nwhen …unknown result…", twinOf)
}

func TestANewConnectionLacksTheSettingOfTheFirst(t *testing.T) {
	checkNewTwins(t, oneTable, "note …The pool has replaced its connection…", func(isFixed bool) application {
		a := application{paths: []string{"/hour"}}
		if isFixed {
			a.parameters = "&time_zone=%27%2B09:00%27"
		}
		a.start = func(db *sql.DB) error { return execAll(db, "set time_zone = '+09:00'") }
		a.serve = func(db *sql.DB, _ int) error {
			return execAll(db, "update t set n = hour(from_unixtime(0)) + 1 where id = 10")
		}
		return a
	})
}

// The answers are those of MariaDB with read_only, to a user who may not override that.
func TestADemotedSessionRefusesEveryWrite(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	const refused = "error 1290"
	run(t, server, simtest.Options{Plan: "\nread-only-failover process=client point=mysql.select.t"}, func(db *simmysql.Database) {
		old := connect(db.DSN())
		for _, turn := range [][2]string{
			{"select n from t", "0 0"}, {"update t set n = 1", refused}, {"begin", "ok 0 0"}, {"select n from t for update", refused},
			{"insert into t values (31, 0)", refused}, {"commit", "ok 0 0"}, {"do 1; delete from t", refused}, {"select n from t", "0 0"},
		} {
			expect(t, turn[0], old.ask(turn[0]), turn[1])
		}
		expect(t, "a new connection's update", connect(db.DSN()).ask("update t set n = 1"), "ok 2 0")
	})
}
