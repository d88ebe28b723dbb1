package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

const schema = `create table if not exists flags (id integer primary key, n int);
	create table if not exists orders (id integer primary key);
	create table if not exists labels (id integer primary key);
	create view if not exists current_flags as select n from flags;
	insert or ignore into flags values (1, 0)`

type twin struct {
	name  string
	paths []string
	serve func(db *sql.DB, step int, isFixed bool) error
	// story has parts of the faulty twin's finding.
	story []string
}

var oneStep, twoSteps = []string{"/order"}, []string{"/bold", "/italic"}

var twins = []twin{
	{"lost update", twoSteps, setFlag, []string{"races with", "twins_test.go", "select n from current_flags", "update flags set n = ?"}},
	{"one connection", twoSteps, setFlagByOneConnection, []string{"races with", "update flags set n = ?"}},
	{"unseen read", twoSteps, saveFlags, []string{"races with"}},
	{"two writes", oneStep, order, []string{"stops halfway and loses labels", "insert or ignore into orders", "insert into labels"}},
	{"swallowed error", oneStep, orderAnyway, []string{"loses labels", "failed call", "insert or ignore into labels"}},
	{"failed read", oneStep, orderOnce, []string{"failed call", "select n from flags"}},
}

func (tw twin) application(driver string, isFixed bool) application {
	serve := func(db *sql.DB, step int) error { return tw.serve(db, step, isFixed) }
	return application{driver: driver, schema: schema, paths: tw.paths, serve: serve}
}

func TestTwins(t *testing.T) {
	seeds := []uint64{1}
	if long.Asked() {
		seeds = []uint64{1, 2, 3}
	}
	for i, tw := range twins {
		t.Run(tw.name, func(t *testing.T) {
			long.MostCases(t, i)
			withEachDriver(t, func(t *testing.T, driver string) {
				got := tw.application(driver, false).check(t)
				for _, part := range tw.story {
					if !strings.Contains(got, part) {
						t.Errorf("the findings lack %q:\n%s", part, got)
					}
				}
				for _, seed := range seeds {
					if fixed := tw.application(driver, true).explore(t, simtest.Options{Seed: seed}); fixed.Status != simtest.Passed {
						t.Errorf("the fixed twin, at seed %d: %s %q in the %s\n%s", seed, fixed.Status, fixed.Reasons, fixed.CrashTable, stories(fixed))
					}
				}
			})
		})
	}
}

type querier interface {
	Exec(string, ...any) (sql.Result, error)
	QueryRow(string, ...any) *sql.Row
}

func atomicIf(isAtomic bool, db *sql.DB, work func(querier) error) error {
	if !isAtomic {
		return work(db)
	}
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

func setFlag(db *sql.DB, step int, isFixed bool) error {
	return atomicIf(isFixed, db, func(q querier) error {
		var flags int
		if err := q.QueryRow("select n from current_flags").Scan(&flags); err != nil {
			return err
		}
		_, err := q.Exec("update flags set n = ?", flags|step)
		return err
	})
}

// setFlagByOneConnection races only if a held goroutine leaves the connection to its rival.
func setFlagByOneConnection(db *sql.DB, step int, isFixed bool) error {
	db.SetMaxOpenConns(1)
	return setFlag(db, step, isFixed)
}

// saveFlags reads in a way that is no call, so only a hold before its write shows the race.
func saveFlags(db *sql.DB, step int, isFixed bool) error {
	db.SetMaxOpenConns(1)
	// Whatever comes before a request's first call counts as a sequential order.
	if _, err := db.Exec("select 1"); err != nil {
		return err
	}
	text := "update flags set n = ?"
	if isFixed {
		text = "update flags set n = n | ?"
	}
	save, err := db.Prepare(text)
	if err != nil {
		return err
	}
	defer save.Close()
	flags, err := readRaw(db, "select n from flags")
	if err == nil {
		_, err = save.Exec(flags | step)
	}
	return err
}

func order(db *sql.DB, _ int, isFixed bool) error {
	return atomicIf(isFixed, db, func(q querier) error {
		var id int
		err := q.QueryRow("insert or ignore into orders values (1) returning id").Scan(&id)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		if err == nil {
			_, err = q.Exec("insert into labels values (?)", id)
		}
		return err
	})
}

func orderAnyway(db *sql.DB, _ int, isFixed bool) error {
	if _, err := db.Exec("insert or ignore into orders values (1)"); err != nil {
		return err
	}
	if _, err := db.Exec("insert or ignore into labels values (1)"); isFixed {
		return err
	}
	return nil
}

// orderOnce takes any error for a missing row.
func orderOnce(db *sql.DB, _ int, isFixed bool) error {
	err := db.QueryRow("select n from flags").Scan(new(int))
	if err == nil {
		_, err = db.Exec("insert or ignore into orders values (1)")
	} else if !isFixed {
		return nil
	}
	return err
}

func TestAHoldCausesNoError(t *testing.T) {
	withEachDriver(t, func(t *testing.T, driver string) {
		for _, connections := range []int{0, 1} {
			a := application{driver: driver, schema: schema, paths: twoSteps, serve: func(db *sql.DB, step int) error {
				db.SetMaxOpenConns(connections)
				if err := setFlagInHaste(db, step); err != nil {
					panic(err)
				}
				return nil
			}}
			report := a.explore(t, simtest.Options{Without: []faults.Kind{faults.IOError, faults.SQLiteBusy, faults.Freeze, faults.Terminate}})
			if report.Status != simtest.Passed {
				t.Errorf("%d connections: %s in the %s", connections, report.Status, report.CrashTable)
			}
			if got := report.CrashTable.Summary(0); !strings.Contains(got, "not checked: races at the statements of SQLite") {
				t.Errorf("%d connections: the result does not say what was not held:\n%s", connections, got)
			}
		}
	})
}

// setFlagInHaste has a short deadline, a reserved connection, a transaction that only SQLite knows
// of, and meanwhile a statement on a second connection.
func setFlagInHaste(db *sql.DB, step int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	if _, err := db.ExecContext(ctx, "update flags set n = n | ?", step); err != nil {
		return err
	}
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.ExecContext(ctx, "select 1; begin; update flags set n = n")
	if err == nil && db.Stats().MaxOpenConnections != 1 {
		err = db.QueryRowContext(ctx, "select n from flags").Scan(new(int))
	}
	if err == nil {
		_, err = conn.ExecContext(ctx, "commit")
	}
	return err
}

func TestACrashHasAWindowBetweenTwoStatements(t *testing.T) {
	got := twin{paths: oneStep, serve: order}.application("sqlite", false).check(t, faults.IOError, faults.SQLiteBusy)
	window := regexp.MustCompile(`twins_test.go:\d+ +insert or ignore into orders.*done\s+twins_test.go:\d+ +insert into labels`)
	if !window.MatchString(got) || strings.Contains(got, "finding 2") {
		t.Error(got)
	}
}

// Either job may run first, so holding one before its transaction shows no race.
func TestLateWorkIsASequentialOrder(t *testing.T) {
	a := application{driver: "sqlite", schema: schema, paths: twoSteps, serve: func(db *sql.DB, step int) error {
		db.SetMaxOpenConns(1)
		if step == 1 {
			time.AfterFunc(time.Millisecond, func() { db.Exec("update flags set n = 1 where n = 0") })
			return nil
		}
		_, err := db.Exec("update flags set n = n | 2")
		return err
	}}
	if got := stories(a.explore(t, simtest.Options{Quick: true})); strings.Contains(got, "races with") {
		t.Error(got)
	}
}

func TestTheSuiteOfEveryStore(t *testing.T) {
	long.Only(t)
	storesuite.Run(t, storesuite.Store{IsLibrary: true, In: func(w *simtest.World) storesuite.Connect {
		path := w.Disk("api").Path("suite.db")
		return func(*simtest.Process) (storesuite.Client, error) {
			db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(5000)"+suiteJournal)
			if err == nil {
				_, err = db.Exec("begin;" + storesuite.Schema() + "commit")
			}
			return storesuite.SQL{DB: db}, err
		}
	}})
}
