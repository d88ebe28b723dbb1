//go:build fencepost_integration

package stores

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func connectTo(ctx context.Context, url, database string) (*pgx.Conn, error) {
	config := must(pgx.ParseConfig(url))
	config.Database = database
	return pgx.ConnectConfig(ctx, config)
}

// execIn runs each script on one new connection.
func execIn(ctx context.Context, url, database string, scripts ...string) error {
	conn, err := connectTo(ctx, url, database)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, script := range scripts {
		if _, err := conn.Exec(ctx, script); err != nil {
			return err
		}
	}
	return nil
}

// withDatabase runs a function as the only process of a run.
func withDatabase(t *testing.T, server *simpostgres.Server, run func(context.Context, *simpostgres.Database)) *simtest.Report {
	t.Helper()
	report := must(simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		db := server.In(w)
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			run(ctx, db)
			return nil
		})
	}))
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	return report
}

// serving returns an application whose flow posts once to each path. Its setup posts to /setup, if
// that is the first.
func serving(handle func(ctx context.Context, path string) error, paths ...string) servicetest.Service {
	api := func(ctx context.Context, _ *simtest.Process) error {
		server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if err := handle(r.Context(), r.URL.Path); err != nil {
				http.Error(out, err.Error(), http.StatusInternalServerError)
			}
		})}
		go server.ListenAndServe()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	}
	post := func(paths []string) func(context.Context, *http.Client) error {
		return func(_ context.Context, client *http.Client) error {
			for _, path := range paths {
				answer, err := client.Post("http://api"+path, "", nil)
				if err != nil {
					return err
				}
				text, _ := io.ReadAll(answer.Body)
				answer.Body.Close()
				if answer.StatusCode != http.StatusOK {
					return fmt.Errorf("%s: %s", answer.Status, text)
				}
			}
			return nil
		}
	}
	service := servicetest.Service{Funcs: map[string]func(context.Context, *simtest.Process) error{"api": api}, Recovery: 10 * time.Second}
	if paths[0] == "/setup" {
		service.Setup = post(paths[:1])
		paths = paths[1:]
	}
	service.Flow = post(paths)
	return service
}

func findingsOf(t *testing.T, build func(*simtest.World) servicetest.Service) (text string) {
	t.Helper()
	report, err := servicetest.Explore(simtest.Options{Quick: true}, build)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.NotSimulated) > 0 || report.Warning != "" {
		t.Errorf("not simulated: %q; warning: %s", report.NotSimulated, report.Warning)
	}
	for _, f := range report.CrashTable.Findings {
		text += fmt.Sprintln(f.Name, f.Harms)
	}
	return text
}

const notesTable = "create table if not exists notes (id serial primary key, text text unique, key uuid default gen_random_uuid())"

func TestADatabaseThatAStepCreatesIsCompared(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	findings := func(insert string) string {
		return findingsOf(t, func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			return serving(func(ctx context.Context, _ string) error {
				if err := execIn(ctx, url, "postgres", "create database tenant_1"); err != nil && outcome(err) != "42P04" {
					return err
				}
				return execIn(ctx, url, "tenant_1", notesTable+";"+insert)
			}, "/notes")
		})
	}
	if found := findings("insert into notes (text) values ('a') on conflict do nothing"); found != "" {
		t.Errorf("the correct application has:\n%s", found)
	}
	contains(t, findings("insert into notes default values"), "tenant_*/notes")
}

func TestADatabaseWithARandomNameIsCarriedOverOrCreatedAgain(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Database: "app", Schema: "create table tenants (name text)"})
	for _, once := range []bool{false, true} {
		found := findingsOf(t, func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			service := serving(func(ctx context.Context, path string) error {
				name := "tenant_" + strings.ToLower(rand.Text())
				if path == "/setup" {
					err := execIn(ctx, url, "app", "create database "+name, "insert into tenants values ('"+name+"')")
					return errors.Join(err, execIn(ctx, url, name, notesTable))
				}
				conn, err := connectTo(ctx, url, "app")
				if err != nil {
					return err
				}
				defer conn.Close(ctx)
				if err := conn.QueryRow(ctx, "table tenants").Scan(&name); err != nil {
					return err
				}
				return execIn(ctx, url, name, "insert into notes (text) values ('a') on conflict do nothing")
			}, "/setup", "/notes")
			service.SetupOnce = once
			return service
		})
		if found != "" {
			t.Errorf("with SetupOnce %t, the correct application has:\n%s", once, found)
		}
	}
}

func TestEachDatabaseIsRestored(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Database: "app", Setup: func(ctx context.Context, url string) error {
		const seed = notesTable + "; insert into notes (text) values ('seed')"
		err := execIn(ctx, url, "app", "create database one", "create database two template template0")
		return errors.Join(err, execIn(ctx, url, "one", seed), execIn(ctx, url, "two", seed))
	}})
	look := func() (seen []string, started string) {
		withDatabase(t, server, func(_ context.Context, db *simpostgres.Database) {
			seen = simpostgres.Values[string](db, "select datname::text from pg_database order by 1")
			for _, name := range all("one", "two") {
				db.Named(name).Exec("insert into notes default values")
				seen = append(seen, simpostgres.Values[string](db.Named(name), "select n::text from notes n")...)
			}
			started = simpostgres.Values[string](db, "select pg_postmaster_start_time()::text")[0]
		})
		return seen, started
	}
	fresh, started := look()
	if len(fresh) != 10 || fresh[6] == fresh[8] {
		t.Fatalf("want six databases, and two rows with keys of their own in two of them: %q", fresh)
	}
	for _, c := range []struct {
		database, script string
		restarts         bool
	}{
		{"one", "delete from notes", false},
		{"two", "create table more (); update notes set text = 'new'", false},
		{"app", "create database three", false},
		{"app", "create database three template template0", false},
		{"app", "create database three template one", false},
		{"app", "drop database one", true},
		{"app", "alter database two rename to three", true},
		{"one", "alter table notes add extra int", true},
		{"template1", "create table inherited ()", true},
		{"app", "create database three", false},
	} {
		withDatabase(t, server, func(ctx context.Context, db *simpostgres.Database) {
			must(0, execIn(ctx, db.URL(), c.database, c.script))
			if strings.HasPrefix(c.script, "create database") {
				must(0, execIn(ctx, db.URL(), "three", "create table inherited ()"))
			}
		})
		before := started
		var seen []string
		if seen, started = look(); !slices.Equal(seen, fresh) {
			t.Errorf("after %s: %q, want %q", c.script, seen, fresh)
		}
		if restarted := started != before; restarted != c.restarts {
			t.Errorf("after %s: restarted %t", c.script, restarted)
		}
	}
}

func TestDropDatabaseWaitsInVirtualTime(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Database: "postgres"})
	var seen []string
	withDatabase(t, server, func(ctx context.Context, db *simpostgres.Database) {
		note := func(err error) { seen = append(seen, fmt.Sprint(outcome(err), " at ", time.Now().Second())) }
		exec := func(database, sql string) error { return execIn(ctx, db.URL(), database, sql) }
		must(connectTo(ctx, db.URL(), "postgres")) // an idle session, which has to confirm each barrier
		note(exec("tenant", "select"))
		note(exec("postgres", "create database tenant"))
		user := must(connectTo(ctx, db.URL(), "tenant"))
		note(exec("postgres", "drop database tenant"))

		late := make(chan error)
		time.AfterFunc(time.Second, func() { late <- exec("tenant", "select") })
		time.AfterFunc(2*time.Second, func() { user.Close(ctx) })
		note(exec("postgres", "drop database tenant"))
		note(<-late)

		note(exec("postgres", "create database tenant"))
		user = must(connectTo(ctx, db.URL(), "tenant"))
		note(exec("postgres", "drop database tenant with (force)"))
	})
	want := all("3D000 at 0", "ok at 0", "55006 at 5", "ok at 7", "3D000 at 7", "ok at 7", "ok at 7")
	if !slices.Equal(seen, want) {
		t.Errorf("got %q, want %q", seen, want)
	}
}

func TestTheResultNamesDatabasesThatAreOne(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	resultOf := func(names ...string) *simtest.Report {
		return withDatabase(t, server, func(ctx context.Context, db *simpostgres.Database) {
			for _, name := range names {
				must(0, execIn(ctx, db.URL(), name, "select"))
			}
		})
	}
	report := resultOf("app", "postgres", "app")
	if len(report.NotSimulated) > 0 {
		t.Errorf("with one database: %q", report.NotSimulated)
	}
	contains(t, fmt.Sprint(report.Servers), "PostgreSQL 1")
	contains(t, fmt.Sprint(resultOf("app", "tenant").NotSimulated), `no database "tenant"`, "Options.Database")
}

func TestNoTransactionIsAdvisedAroundCreateDatabase(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table tenants (id int primary key); create table plans (id int)"})
	adviceFor := func(second string) string {
		report := must(servicetest.Explore(simtest.Options{Quick: true}, func(w *simtest.World) servicetest.Service {
			url := server.In(w).URL()
			return serving(func(ctx context.Context, _ string) error {
				err := execIn(ctx, url, "postgres", "insert into tenants values (1)", second)
				if err != nil && strings.Contains(err.Error(), "duplicate key") {
					return nil
				}
				return err
			}, "/tenants")
		}))
		return report.CrashTable.Findings[0].Fix
	}
	if advice := adviceFor("insert into plans values (1)"); advice != "one transaction" {
		t.Errorf("two inserts get the advice %q", advice)
	}
	if advice := adviceFor("create database tenant_1"); advice != "" {
		t.Errorf("no transaction can contain that statement, but the advice is %q", advice)
	}
}

func TestADatabaseHasNoSchemaOfOurs(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Database: "app"})
	withDatabase(t, server, func(ctx context.Context, db *simpostgres.Database) {
		url := fmt.Sprintf("postgres://postgres@%s:%s/%s?sslmode=disable", db.Host(), db.Port(), db.Name())
		must(0, execIn(ctx, url, "app", "create database tenant"))
		for _, name := range []string{"app", "tenant"} {
			const list = "select string_agg(nspname, ' ') from pg_namespace where nspname !~ '^pg_|^information_schema$'"
			conn := must(connectTo(ctx, url, name))
			var schemas string
			must(0, conn.QueryRow(ctx, list).Scan(&schemas))
			conn.Close(ctx)
			if schemas != "public" {
				t.Errorf("%s has the schemas %q, want only public", name, schemas)
			}
		}
	})
}
