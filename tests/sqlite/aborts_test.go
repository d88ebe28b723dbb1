package sqlite

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

const withJournal = "_pragma=busy_timeout(1000)"

// orderByHand writes its own transaction. The faulty twin takes a failed commit for its end.
func orderByHand(db *sql.DB, step int, isFixed bool) error {
	db.SetMaxOpenConns(2) // nothing can lock out the only connection
	if step == 2 {
		_, err := db.Exec("insert or ignore into labels values (1)")
		return err
	}
	ctx := context.Background()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, statement := range []string{"begin", "insert or ignore into orders values (1)", "commit"} {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			if isFixed || strings.HasPrefix(statement, "insert") {
				_, _ = conn.ExecContext(ctx, "rollback") // the error may have done that
			}
			return err
		}
	}
	return nil
}

func TestABusyCommitLeavesItsTransactionOpen(t *testing.T) {
	withEachDriver(t, func(t *testing.T, driver string) {
		twinOf := func(isFixed bool) application {
			a := twin{paths: []string{"/order", "/label"}, serve: orderByHand}.application(driver, isFixed)
			a.pragmas = withJournal
			return a
		}
		likely := simtest.Options{Isolate: true, Quick: true}
		storesuite.MustFind(t, likely, twinOf(false).service, "finding 1: …\n…commit…\nwhen …failed call…")
		mustPass(t, "the fixed twin", twinOf(true).explore(t, likely))
	})
}

func mustPass(t *testing.T, what string, report *simtest.Report) {
	t.Helper()
	t.Log(what, "has", report.Runs, "runs")
	if report.Status == simtest.Failed {
		t.Errorf("%s fails:\n%s", what, stories(report))
	}
}

func TestABusyCommitIsWhatAReaderCauses(t *testing.T) {
	converse := func(driver string, hasReader bool, plan string) (failed []string) {
		a := application{driver: driver, schema: schema, paths: oneStep, pragmas: withJournal}
		a.serve = func(db *sql.DB, _ int) error {
			ctx := context.Background()
			writer, _ := db.Conn(ctx)
			defer writer.Close()
			// By default, the driver of ncruces would take the write lock.
			reader, _ := db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
			var results []string
			for _, statement := range []string{"begin", "insert into orders values (1)", "commit", "begin", "commit"} {
				if hasReader && len(results) == 2 {
					_ = reader.QueryRow("select n from flags").Scan(new(int))
				} else if len(results) == 3 {
					_ = reader.Rollback()
				}
				began := time.Now()
				_, err := writer.ExecContext(ctx, statement)
				results = append(results, fmt.Sprint(err, " after ", time.Since(began).Round(time.Second)))
			}
			if !strings.HasPrefix(results[2], "<nil>") { // the table also plays runs without the fault
				failed = results
			}
			return nil
		}
		a.explore(t, simtest.Options{Plan: noFault + plan})
		return failed
	}
	withEachDriver(t, func(t *testing.T, driver string) {
		want := converse(driver, true, "")
		got := converse(driver, false, "sqlite-busy-commit process=api point=sqlite.commit span=5s")
		if len(got) == 0 || !slices.Equal(got, want) || !strings.Contains(got[2], "locked") || !strings.Contains(got[3], "within a transaction") {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestANewConnectionLacksThePragmaOfTheFirst(t *testing.T) {
	const tables = schema + `; create table if not exists items (parent references orders on delete cascade);
		insert into orders select 7 where (select n from flags) = 0; insert into items select 7 where (select n from flags) = 0;
		update flags set n = 1`
	twinOf := func(pragmas string, connections int) application {
		a := application{driver: "sqlite", schema: tables, paths: []string{"/cancel"}, pragmas: withJournal + pragmas}
		a.start = func(db *sql.DB) error {
			db.SetMaxOpenConns(connections)
			_, err := db.Exec("pragma foreign_keys = on")
			return err
		}
		a.serve = func(db *sql.DB, _ int) error {
			_, err := db.Exec("delete from orders")
			return err
		}
		return a
	}
	likely := simtest.Options{Isolate: true, Quick: true}
	storesuite.MustFind(t, likely, twinOf("", 0).service, "finding 1: …items…\nnote …The pool has replaced its connection…")
	mustPass(t, "a pragma in the DSN", twinOf("&_pragma=foreign_keys(on)", 0).explore(t, likely))
	mustPass(t, "a pool of one connection", twinOf("", 1).explore(t, likely))
}

func TestADatabaseInMemoryKeepsItsConnection(t *testing.T) {
	for _, parameter := range []string{"mode=memory", "vfs=memdb"} {
		t.Run(parameter, func(t *testing.T) { wantConnectionKept(t, parameter) })
	}
}

func wantConnectionKept(t *testing.T, parameter string) {
	var err error
	a := application{driver: "sqlite", schema: schema, paths: oneStep, pragmas: parameter}
	a.serve = func(db *sql.DB, _ int) error {
		_, _ = db.Exec("select 1") // the place of the fault
		err = errors.Join(err, db.QueryRow("select n from flags").Scan(new(int)))
		return nil
	}
	report := a.explore(t, simtest.Options{Plan: noFault + "replace-connections process=api point=sqlite.select"})
	if err != nil || len(report.NotTriggered) > 0 {
		t.Error(err, report.NotTriggered)
	}
}

func TestSQLiteIsBusyOnlyIfThereCanBeASecondConnection(t *testing.T) {
	for name, c := range map[string]struct {
		connections           int
		hasOtherPool, mayLock bool
	}{"one connection": {1, false, false}, "the default pool": {0, false, true}, "two pools": {1, true, true}} {
		a := application{driver: "sqlite", schema: schema, paths: []string{"/a", "/b", "/c"}}
		a.serve = func(db *sql.DB, step int) error {
			db.SetMaxOpenConns(c.connections)
			if step == 2 && c.hasOtherPool {
				var path string
				err := db.QueryRow("select file from pragma_database_list").Scan(&path)
				if err != nil {
					return err
				}
				if db, err = sql.Open("sqlite", path); err != nil {
					return err
				}
				defer db.Close()
				db.SetMaxOpenConns(1)
			}
			_, err := db.Exec("insert or ignore into orders values (?)", step)
			return err
		}
		report := a.explore(t, simtest.Options{Quick: true})
		if isInjected := report.Tried[faults.SQLiteBusy] > 0; isInjected != c.mayLock {
			t.Errorf("%s: want %t for sqlite-busy among %v", name, c.mayLock, report.Tried)
		}
	}
}

// The handler ignores the error of a transaction that has read first, and that a rival has made
// busy. Its answer counts the rows, so the loser's differs from that of any order.
func TestAcceptedWriteThatABusyErrorLosesIsImportant(t *testing.T) {
	store := func(db *sql.DB, hooks *sync.Mutex, folder string) error {
		tx, err := db.Begin()
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if err := tx.QueryRow("select count(*) from scans").Scan(new(int)); err != nil {
			return err
		}
		if err := os.WriteFile(folder+"/page", []byte("the same content"), 0o600); err != nil {
			return err
		}
		if _, err := tx.Exec("insert into scans values (?)", rand.Text()); err != nil {
			return err
		}
		hooks.Lock() // as an ORM does before it commits
		defer hooks.Unlock()
		return tx.Commit()
	}
	report, err := servicetest.Explore(simtest.Options{Isolate: true}, func(w *simtest.World) servicetest.Service {
		folder := w.Disk("api").Path(".")
		api := func(ctx context.Context, _ *simtest.Process) error {
			db, _ := sql.Open("sqlite", folder+"/app.db?_pragma=busy_timeout=999&_pragma=journal_mode=WAL") // the driver exists
			defer db.Close()
			if _, err := db.Exec("create table if not exists scans (id text primary key)"); err != nil {
				return err
			}
			var hooks sync.Mutex
			server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
				var count int
				_ = db.QueryRow("select count(*) from scans").Scan(&count)
				_ = store(db, &hooks, folder)
				_ = db.QueryRow("select count(*) from scans").Scan(&count)
				fmt.Fprintf(out, `{"scans": %d}`, count)
			})}
			go server.ListenAndServe()
			<-ctx.Done()
			return server.Shutdown(context.Background())
		}
		flow := func(_ context.Context, client *http.Client) error {
			answer, err := client.Post("http://api/scans", "", nil)
			if err != nil {
				return err
			}
			return answer.Body.Close()
		}
		return servicetest.Service{Funcs: map[string]func(context.Context, *simtest.Process) error{"api": api}, Flow: flow, Recovery: 10 * time.Second}
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.CrashTable.Findings {
		if f.IsMinor && strings.Contains(fmt.Sprint(f.Harms), "scans lacks") {
			t.Errorf("a lost row is minor: %s", f.Story())
		}
	}
	if found := report.CrashTable.Findings; len(found) == 0 || found[0].Severity != "wrong without a fault" {
		t.Errorf("want the race first in the %s", report.CrashTable)
	}
}
