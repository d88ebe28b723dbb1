package sqlite

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestTheLikelyRunsTakeABoundedSampleOfAMigration(t *testing.T) {
	runs := func(tables int) int {
		notes := application{driver: sql.Drivers()[0], paths: []string{"/notes"}, serve: func(db *sql.DB, _ int) error {
			_, err := db.Exec("insert or ignore into notes0 values ('hello')")
			return err
		}}
		for i := range tables { // each in a transaction of its own
			notes.schema += fmt.Sprintf("create table if not exists notes%d (text text primary key); commit; begin;", i)
		}
		notes.schema += "select 1"
		report, err := servicetest.Explore(simtest.Options{Quick: true}, func(w *simtest.World) servicetest.Service {
			service := notes.service(w)
			service.SetupOnce = true
			return service
		})
		if err != nil {
			t.Fatal(err)
		}
		return report.Runs
	}
	if few, many := runs(1), runs(30); many > few+15 {
		t.Errorf("the likely runs grow from %d to %d with the migration", few, many)
	}
}

// rebuilding does as GORM's AutoMigrate: it rebuilds a table that exists, and SQLite then quotes
// its name in its own way. A further statement follows that.
func rebuilding(further string) application {
	const rebuild = "begin; create table `next` (n int); drop table `tags`; alter table `next` rename to `tags`; commit"
	a := application{driver: sql.Drivers()[0], schema: schema, paths: oneStep}
	a.start = func(db *sql.DB) error {
		if _, err := db.Exec("create table `tags` (n int)"); err == nil {
			return nil
		}
		if _, err := db.Exec(rebuild); err != nil {
			return err
		}
		_, err := db.Exec(further)
		return err
	}
	a.serve = func(db *sql.DB, _ int) error {
		_, err := db.Exec("insert or ignore into orders values (1)")
		return err
	}
	return a
}

func TestATableThatARestartRebuildsIsTheSame(t *testing.T) {
	report := rebuilding("select 1").explore(t, simtest.Options{Quick: true})
	for _, f := range report.CrashTable.Findings {
		if strings.Contains(f.Name, "schema") {
			t.Error(f.Story())
		}
	}
}

func TestARowBesideARebuiltTableIsAFinding(t *testing.T) {
	report, err := servicetest.Explore(simtest.Options{Quick: true, Isolate: true}, rebuilding("insert into tags values (1)").service)
	if err != nil {
		t.Fatal(err)
	}
	if report.Status != simtest.Failed {
		t.Error("the row of a restart needs no line")
	}
}
