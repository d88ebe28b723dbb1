package mysql

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

const oneTable = "create table t (id int auto_increment primary key, n int); insert into t values (10, 0), (20, 0)"

func TestWaitsTakeVirtualTime(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	const lockGap = "begin; select * from t where id = 15 for update"
	for _, c := range []struct {
		name, holds, waits string
		then               string // what the holder sends after 3 s
		want               string
		seconds, slack     int // MySQL looks for expired row locks once a second
	}{
		{"sleep", "do 0", "select sleep(12)", "do 0", "0", 12, 0},
		{"row lock", "begin; update t set n = 1", "update t set n = 2", "commit", "ok 2 0", 3, 0},
		{"gap lock", lockGap, "insert into t values (16, 0)", "rollback", "ok 1 16", 3, 0},
		{"row timeout", lockGap, "insert into t values (16, 0)", "do 0", "error 1205", 50, 2},
		{"deadlock", "begin; insert into t values (1, 0), (2, 0), (3, 0);" + lockGap[6:], lockGap + "; insert into t values (16, 0)", "insert into t values (17, 0)", "error 1213", 3, 0},
		{"metadata lock", "begin; select * from t", "alter table t add m int", "commit", "ok 0 0", 3, 0},
		{"metadata timeout", "lock tables t write", "set lock_wait_timeout = 9; delete from t", "do 0", "error 1205", 9, 0},
		{"named lock", "do get_lock('a', 0)", "select get_lock('a', 7)", "do release_lock('a')", "1", 3, 0},
		{"named timeout", "do get_lock('a', 0)", "select get_lock('a', 7)", "do 0", "0", 7, 0},
		{"kill query", lockGap, "insert into t values (16, 0)", "kill query 1002", "error 1317", 3, 0},
		{"kill the holder", lockGap, "kill 1001; insert into t values (16, 0)", "do 0", "ok 1 16", 0, 0},
	} {
		var got, clock string
		var took, now int
		run(t, server, noFaults, func(db *simmysql.Database) {
			holder := connect(db.DSN())
			waiter := connect(db.DSN())
			holder.do(c.holds)
			began := time.Now()
			time.AfterFunc(3*time.Second, func() { holder.ask(c.then) })
			got = waiter.ask(c.waits)
			took = int(time.Since(began).Seconds())
			now = int(time.Now().Unix())
			clock = waiter.ask("select unix_timestamp(now())")
		})
		expect(t, c.name, got, c.want)
		expect(t, c.name+", NOW()", clock, fmt.Sprint(now))
		if took < c.seconds || took > c.seconds+c.slack {
			t.Errorf("%s takes %d s, want %d", c.name, took, c.seconds)
		}
	}
}

func TestRandomValuesFollowTheSeed(t *testing.T) {
	const values = "rand() a, uuid() b, uuid_short() c, hex(random_bytes(8)) d"
	options := simmysql.Options{Setup: func(_ context.Context, dsn string) error {
		connect(dsn).do("create table seeds as select now(6) made, " + values)
		return nil
	}}
	draw := func(server *simmysql.Server, seed uint64) (stored, drawn string) {
		run(t, server, simtest.Options{Seed: seed, Plan: "\n"}, func(db *simmysql.Database) {
			stored = connect(db.DSN()).do("select * from seeds")
			drawn = connect(db.DSN()).do("select "+values) + " " + connect(db.DSN()).do("select "+values)
		})
		return stored, drawn
	}
	stored, drawn := draw(simmysql.Start(t, options), 1)
	second := simmysql.Start(t, options)
	_, other := draw(second, 2)
	storedAgain, drawnAgain := draw(second, 1)
	expect(t, "the values of Setup", storedAgain, stored)
	expect(t, "the values of a run", drawnAgain, drawn)
	distinct := map[string]bool{}
	for value := range strings.FieldsSeq(stored + " " + drawn + " " + other) {
		distinct[value] = true
	}
	expect(t, "distinct values", len(distinct), 6+8+8)
}

func TestSessionsThatEndReleaseTheirLocks(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	for _, fault := range []string{"crash span=10s", "mysql-failover"} {
		var got string
		runWorld(t, simtest.Options{Plan: "fault " + fault + " process=a point=mysql.do position=after"}, func(w *simtest.World) {
			db := server.In(w)
			w.Go("a", func(context.Context, *simtest.Process) error {
				holder := connect(db.DSN())
				holder.do("begin; update t set n = 1; do get_lock('a', 0)")
				for _, waits := range []string{"begin; update t set n = 2", "select get_lock('a', 100)", "select sleep(100)"} {
					go connect(db.DSN()).ask(waits)
				}
				time.Sleep(time.Second)
				holder.ask("do 0")
				time.Sleep(5 * time.Second)
				return nil
			})
			w.Go("b", func(context.Context, *simtest.Process) error {
				time.Sleep(3 * time.Second)
				got = connect(db.DSN()).ask("select sum(n), is_free_lock('a') from t for update nowait")
				return nil
			})
		})
		expect(t, fault, got, "0 1")
	}
}
