// Package sqlite tests the statements of SQLite as calls. It is a module of its own, or users would
// get its versions of the drivers. It uses modernc.org/sqlite, and with the tag otherdrivers those
// of glebarez and ncruces, and GORM: two of them register the same name.
package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func withEachDriver(t *testing.T, test func(t *testing.T, driver string)) {
	for _, driver := range sql.Drivers() {
		t.Run(driver, func(t *testing.T) { test(t, driver) })
	}
}

// application has one step for each of its paths. It waits for no lock, so any SQLITE_BUSY shows.
type application struct {
	driver, schema string
	paths          []string
	serve          func(db *sql.DB, step int) error
	known          []string
	// pragmas replaces the parameters of the DSN, and start may be nil.
	pragmas string
	start   func(db *sql.DB) error
}

func (a application) service(w *simtest.World) servicetest.Service {
	source := "file:" + w.Disk("api").Path("app.db") + "?" + cmp.Or(a.pragmas, "_pragma=busy_timeout(0)&_pragma=journal_mode(wal)&_pragma=foreign_keys(on)")
	api := func(ctx context.Context, _ *simtest.Process) error {
		db, err := sql.Open(a.driver, source)
		if err != nil {
			return err
		}
		defer db.Close()
		if _, err := db.Exec("begin;" + a.schema + "; commit"); err != nil {
			return err
		}
		if a.start != nil {
			if err := a.start(db); err != nil {
				return err
			}
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := a.serve(db, 1+slices.Index(a.paths, r.URL.Path)); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		})}
		go server.ListenAndServe()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	}
	flow := func(_ context.Context, client *http.Client) error {
		for _, path := range a.paths {
			answer, err := client.Post("http://api"+path, "", nil)
			if err != nil {
				return err
			}
			answer.Body.Close()
		}
		return nil
	}
	funcs := map[string]func(context.Context, *simtest.Process) error{"api": api}
	return servicetest.Service{Funcs: funcs, Flow: flow, Recovery: 6 * time.Second, Known: a.known}
}

func (a application) explore(t *testing.T, options simtest.Options) *simtest.Report {
	t.Helper()
	options.Isolate = true
	report, err := servicetest.Explore(options, a.service)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func stories(report *simtest.Report) (text string) {
	for _, f := range report.CrashTable.Findings {
		text += f.Story()
	}
	return text
}

// check returns the output of a test that is expected to fail. Only that has the windows.
func (a application) check(t *testing.T, without ...faults.Kind) string {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	r := &recorder{TB: t}
	servicetest.Check(r, simtest.Options{Isolate: true, Without: without}, a.service)
	return r.text.String()
}

type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Errorf(format string, values ...any) { r.Error(fmt.Sprintf(format, values...)) }
func (r *recorder) Log(values ...any)                   { r.Error(values...) }
