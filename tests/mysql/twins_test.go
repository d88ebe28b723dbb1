package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

func TestSuite(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: storesuite.Schema()})
	storesuite.Run(t, suiteOn(server, ""))
}

// rejectsReadOnly makes the driver close a connection that refuses a write.
const rejectsReadOnly = "&rejectReadOnly=true"

func suiteOn(server *simmysql.Server, parameters string) storesuite.Store {
	return storesuite.Store{In: func(w *simtest.World) storesuite.Connect {
		dsn := server.In(w).DSN() + parameters
		return func(*simtest.Process) (storesuite.Client, error) {
			db, err := sql.Open("mysql", dsn)
			return storesuite.SQL{DB: db}, err
		}
	}}
}

func TestReadOnlyFailover(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: storesuite.Schema()})
	const refusal = "1290 The … server is running with"
	storesuite.RunReadOnly(t, suiteOn(server, ""), suiteOn(server, rejectsReadOnly), refusal)
}

// application has one step for each of its paths.
type application struct {
	server     *simmysql.Server
	parameters string
	paths      []string
	start      func(db *sql.DB) error // may be nil
	serve      func(db *sql.DB, step int) error
	settings   servicetest.Service
}

func (a application) service(w *simtest.World) servicetest.Service {
	dsn := a.server.In(w).DSN() + a.parameters
	s := a.settings
	s.Recovery = 6 * time.Second
	s.Funcs = map[string]func(context.Context, *simtest.Process) error{
		"api": func(ctx context.Context, _ *simtest.Process) error { return a.run(ctx, must(sql.Open("mysql", dsn))) },
	}
	s.Flow = func(_ context.Context, client *http.Client) error {
		for _, path := range a.paths {
			answer, err := client.Post("http://api"+path, "", nil)
			if err != nil {
				return err
			}
			answer.Body.Close()
		}
		return nil
	}
	return s
}

func (a application) run(ctx context.Context, db *sql.DB) error {
	if a.start != nil {
		if err := a.start(db); err != nil {
			return err
		}
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.serve(db, 1+slices.Index(a.paths, r.URL.Path)) != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	go server.ListenAndServe()
	<-ctx.Done()
	return server.Shutdown(context.Background())
}

func checkTwins(t *testing.T, schema, story string, twin func(isFixed bool) application) {
	t.Helper()
	faulty := twin(false)
	faulty.server = simmysql.Start(t, simmysql.Options{Schema: schema})
	storesuite.MustFind(t, simtest.Options{}, faulty.service, story)
	fixed := twin(true)
	fixed.server = faulty.server
	servicetest.Check(t, simtest.Options{}, fixed.service)
}

// readThenWrite passes one number from a query to a write, in a transaction.
func readThenWrite(db *sql.DB, query, write string) error {
	tx, err := db.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	var number int
	if err := tx.QueryRow(query).Scan(&number); err != nil {
		return err
	}
	if _, err := tx.Exec(write, number); err != nil {
		return err
	}
	return tx.Commit()
}

func hasCode(err error, code uint16) bool { return errors.Is(err, &mysql.MySQLError{Number: code}) }

// PostgreSQL would abort one of the two at this isolation level, and so would MariaDB 11.8 by
// default.
func TestLostUpdateAtRepeatableRead(t *testing.T) {
	const story = "finding 1: POST /bold races with POST /italic …\ntwins_test.go:… select n from t …\nwhen …no fault…"
	const asMySQL = "; set @a = 1 /*M!101108 , global innodb_snapshot_isolation = off */"
	checkTwins(t, oneTable+asMySQL, story, func(isFixed bool) application {
		query := "select n from t where id = 10"
		if isFixed {
			query += " for update"
		}
		return application{paths: []string{"/bold", "/italic"}, serve: func(db *sql.DB, step int) error {
			return readThenWrite(db, query, fmt.Sprintf("update t set n = ? | %d where id = 10", step))
		}}
	})
}

// Two requests lock the same gap for different keys. The client does not try again.
func TestDeadlockOfGapLocksWithoutARetry(t *testing.T) {
	const story = "finding 1: POST /ada races with POST /bob on t\n…id = 11 for update…\n…id = 12 for update…\n- t: id 1…\nwhen …no fault"
	checkTwins(t, oneTable, story, func(isFixed bool) application {
		serve := func(db *sql.DB, step int) error {
			for {
				err := readThenWrite(db, fmt.Sprintf("select count(*) from t where id = %d for update", 10+step),
					fmt.Sprintf("insert into t select %d, 1 where ? = 0", 10+step))
				if !isFixed || !hasCode(err, 1213) {
					return err
				}
			}
		}
		// Under a fault, such a client loses its request with either twin.
		known := []string{"POST /ada is not accepted when: slow call or rarer", "POST /bob is not accepted when: slow call or rarer"}
		return application{paths: []string{"/ada", "/bob"}, serve: serve, settings: servicetest.Service{SendsOnce: true, Known: known}}
	})
}

func execAll(db *sql.DB, statements ...string) error {
	conn, err := db.Conn(context.Background())
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, statement := range statements {
		if _, err := conn.ExecContext(context.Background(), statement); err != nil {
			_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // or else the pool would keep its locks
			return err
		}
	}
	return nil
}

// The transaction does not help, since each DDL statement commits.
func TestCrashBetweenTwoStatementsOfAMigration(t *testing.T) {
	checkTwins(t, oneTable, "finding 1: …schema…\n…alter table t add mail…\nwhen …crash…", func(isFixed bool) application {
		migration := []string{"begin", "alter table t add mail char(9)", "create unique index one_mail on t (mail)", "commit"}
		if isFixed {
			migration = []string{"alter table t add mail char(9), add unique one_mail (mail)"}
		}
		start := func(db *sql.DB) error {
			if err := execAll(db, "select mail from t"); !hasCode(err, 1054) {
				return err
			}
			return execAll(db, migration...)
		}
		serve := func(db *sql.DB, _ int) error { return execAll(db, "update t set mail = 'a' where id = 10") }
		return application{paths: []string{"/mail"}, start: start, serve: serve}
	})
}

// MySQL counts the changed rows, so a repeated update seems to have found none.
func TestDecisionOnTheCountOfChangedRows(t *testing.T) {
	checkTwins(t, oneTable, "finding 1: a repeat of POST /save affects t\n+ t: id 21, n 7\nwhen …no fault", func(isFixed bool) application {
		serve := func(db *sql.DB, _ int) error {
			result, err := db.Exec("update t set n = 7 where id = 10")
			if err != nil || must(result.RowsAffected()) > 0 {
				return err
			}
			return execAll(db, "insert into t (n) values (7)")
		}
		return application{paths: []string{"/save"}, parameters: fmt.Sprint("&clientFoundRows=", isFixed), serve: serve}
	})
}

func TestDeadlocksAndLeaksAreListed(t *testing.T) {
	const first, second = "update t set n = 1 where id = 10;", "update t set n = 1 where id = 20;"
	const up, down = "begin;" + first + second + "commit", "begin;" + second + first + "commit"
	const lockAtRepeat = "select get_lock(concat(database(), '.job'), 0) from t where n = 1 and id = 10;" + first
	for story, c := range map[string]struct{ faulty, fixed []string }{
		"mysql.update.t ends in a deadlock":                {[]string{up, down}, []string{up, up}},
		"an idle connection still has an open transaction": {[]string{first + "begin"}, []string{first + "begin;rollback"}},
		"an idle connection still has an advisory lock":    {[]string{lockAtRepeat + "do 0"}, []string{lockAtRepeat + "do release_lock('app.job')"}},
	} {
		checkTwins(t, oneTable, "…"+story+"…", func(isFixed bool) application {
			scripts := c.faulty
			if isFixed {
				scripts = c.fixed
			}
			serve := func(db *sql.DB, step int) error { return execAll(db, strings.Split(scripts[step-1], ";")...) }
			return application{paths: []string{"/a", "/b"}[:len(scripts)], serve: serve, settings: servicetest.Service{WellBehaved: true}}
		})
	}
}

// A rollback or a repeat leaves other numbers, times and UUIDs, which are no finding.
func TestSetupOnceAndGeneratedValues(t *testing.T) {
	const columns = "id int auto_increment primary key, made datetime(6) default (now(6)), code char(36), raw binary(16)"
	const codes = "code = uuid(), raw = unhex(replace(uuid(), '-', ''))"
	a := application{server: simmysql.Start(t, simmysql.Options{}), paths: []string{"/a", "/b"}}
	a.start = func(db *sql.DB) error {
		return execAll(db, "create table if not exists orders (step int unique, "+columns+")",
			"create table if not exists items (owner int unique, "+columns+")", "insert ignore into orders set step = 0, "+codes)
	}
	a.serve = func(db *sql.DB, step int) error {
		return execAll(db, "begin", fmt.Sprintf("insert ignore into orders set step = %d, %s", step, codes),
			fmt.Sprintf("insert ignore into items set owner = (select id from orders where step = %d), %s", step, codes), "commit")
	}
	a.settings.SetupOnce = true
	report := must(servicetest.Explore(simtest.Options{}, a.service))
	table := report.CrashTable.String()
	if report.Status == simtest.Failed || !strings.Contains(table, "The runs begin as after a restart") || !strings.Contains(table, "items: 2 new rows") {
		t.Error(report.Status, table)
	}
}

func TestAHangSaysWhoHoldsTheLock(t *testing.T) {
	a := application{server: simmysql.Start(t, simmysql.Options{Schema: oneTable}), paths: []string{"/a"}}
	a.serve = func(db *sql.DB, _ int) error {
		holder := must(db.Conn(context.Background()))
		must(holder.ExecContext(context.Background(), "do get_lock(?, 0)", "job"))
		return execAll(db, "select get_lock('job', 100000)")
	}
	_, err := servicetest.Explore(simtest.Options{}, a.service)
	mustContain(t, fmt.Sprint(err), "`select get_lock('job', 100000)` waits for a lock of the session whose last statement is `do get_lock(?, 0)")
}

// The check of the session answers 401 if its query fails, as on a connection that a failover in
// the step before has left dead.
func TestARefusedStepIsNotToldSuccess(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: "create table lamps (id int primary key, colour text)"})
	report, err := servicetest.Explore(simtest.Options{}, func(w *simtest.World) servicetest.Service {
		dsn := server.In(w).DSN()
		api := func(context.Context, *simtest.Process) error {
			db := must(sql.Open("mysql", dsn))
			return http.ListenAndServe("", http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
				if db.QueryRow("select count(*) from lamps").Scan(new(int)) != nil {
					out.WriteHeader(http.StatusUnauthorized)
				} else if r.Method == "POST" {
					if _, err := db.Exec("replace into lamps values (1, ?)", r.FormValue("colour")); err != nil {
						out.WriteHeader(http.StatusInternalServerError)
					}
				}
			}))
		}
		flow := func(_ context.Context, client *http.Client) error {
			for _, step := range [][2]string{{"POST", "red"}, {"POST", "blue"}, {"GET", ""}} {
				answer, err := client.Do(must(http.NewRequest(step[0], "http://api/lamp?colour="+step[1], nil)))
				if err != nil {
					return err
				}
				if answer.Body.Close(); answer.StatusCode != http.StatusOK {
					return errors.New(answer.Status)
				}
			}
			return nil
		}
		return servicetest.Service{Funcs: map[string]func(context.Context, *simtest.Process) error{"api": api}, Flow: flow, Recovery: 10 * time.Second}
	})
	if err != nil {
		t.Fatal(err)
	}
	refusals := 0
	for _, f := range report.CrashTable.Findings {
		if strings.Contains(fmt.Sprint(f.Harms), "the flow fails") {
			refusals++
			if f.Severity != "told failure" || strings.Contains(f.Name, "changes") {
				t.Error(f.Story())
			}
		}
	}
	if refusals == 0 {
		t.Error("no finding has the refusal")
	}
}
