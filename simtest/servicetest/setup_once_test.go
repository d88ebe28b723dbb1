//go:build fencepost_integration

package servicetest_test

// A product that migrates at its first start and needs a login, with and without SetupOnce.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// withLogin has a Setup that keeps a token in a variable, which the requests send.
func withLogin(s servicetest.Service, body func() string) servicetest.Service {
	var token []byte
	s.Setup = func(_ context.Context, client *http.Client) error {
		response, err := client.Post("http://api/login", "", strings.NewReader(body()))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		token, err = io.ReadAll(response.Body)
		return err
	}
	s.Requests[0].Prepare = func(r *http.Request) { r.Header.Set("Token", string(token)) }
	s.SetupOnce = true
	return s
}

func ada() string { return "ada" }

// loggingIn mails a welcome at the login, and loses the mail of a payment. With inMemory its
// sessions do not survive a restart.
func loggingIn(inMemory bool, user func() string, logins *atomic.Int64) opener {
	return func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		session := ""
		return withLogin(api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
			defer db.Close()
			if r.URL.Path == "/login" {
				logins.Add(1)
				session = rand.Text()
				fmt.Fprint(w, session)
				return errors.Join(db.HSet(r.Context(), "session", "token", session, "at", time.Now().Unix()).Err(), postText("/welcome"))
			}
			want, err := db.HGet(r.Context(), "session", "token").Result()
			if inMemory {
				want = session
			}
			if err != nil || want != r.Header.Get("Token") {
				return errors.New("who are you?")
			}
			if fresh, err := db.SetNX(r.Context(), "paid", time.Now().Unix(), 0).Result(); !fresh {
				return err
			}
			return mail("")
		}, "/pay"), user)
	}
}

func TestSetupIsPaidOnceAndFindsTheSame(t *testing.T) {
	var once, always atomic.Int64
	report := wantOutcomes(t, simtest.Options{}, loggingIn(false, ada, new(atomic.Int64)), lostMail)
	mustContain(t, report.CrashTable.String(), "The runs begin as after a restart")
	repeating := changed(loggingIn(false, ada, &always), func(s *servicetest.Service) { s.SetupOnce = false })
	got, want := linesOf(t, simtest.Options{}, loggingIn(false, ada, &once)), linesOf(t, simtest.Options{}, repeating)
	if !slices.Equal(got, want) || 3*once.Load() > always.Load() {
		t.Errorf("%q with %d logins, against %q with %d", got, once.Load(), want, always.Load())
	}
}

// Check replays its findings in other searches, and in another process.
func TestFindingReplaysFromTheFirstStart(t *testing.T) {
	r := &recorder{TB: t}
	servicetest.Check(r, only(faults.Crash), loggingIn(false, ada, new(atomic.Int64)))
	text := r.text.String()
	mustContain(t, text, "harm      "+lostMail, "if a call of api fails")
	if strings.Contains(text, "replay") {
		t.Error(text)
	}
}

func TestSetupIsRepeatedIfTheStoresAreNotEnough(t *testing.T) {
	for why, open := range map[string]opener{
		"POST /pay is not accepted":                loggingIn(true, ada, new(atomic.Int64)),
		"the first setup has sent no such request": loggingIn(false, rand.Text, new(atomic.Int64)),
	} {
		report := wantOutcomes(t, only(faults.LoseCall), open, lostMail)
		mustContain(t, strings.Join(report.CrashTable.Reference, "\n"), "Service.SetupOnce saves no time", why)
	}
}

// product stands in for a real one. It has many migrations, a login, and workers that poll.
type product struct {
	migrations int
	// isAtomic commits each migration together with its version.
	isAtomic bool
}

func (p product) migrate(ctx context.Context, db *pgxpool.Pool) error {
	const base = `create table if not exists version as select 0 as n;
		create table if not exists sessions (token text, at timestamptz default now());
		create table if not exists outbox (ref text unique, status text)`
	var version int
	_, err := db.Exec(ctx, base)
	if err == nil {
		err = db.QueryRow(ctx, "select n from version").Scan(&version)
	}
	for ; err == nil && version < p.migrations; version++ {
		statements := []string{
			fmt.Sprintf("create table t%[1]d (id serial primary key, name text unique); alter table t%[1]d add note text", version),
			"update version set n = n + 1",
		}
		if p.isAtomic {
			statements = []string{strings.Join(statements, ";")}
		}
		for _, statement := range statements {
			if _, err := db.Exec(ctx, statement); err != nil {
				return err
			}
		}
	}
	return err
}

func (p product) open(server *simpostgres.Server) opener {
	return func(w *simtest.World) servicetest.Service { return p.serviceAt(server.In(w).URL()) }
}

func (p product) serviceAt(url string) servicetest.Service {
	var db *pgxpool.Pool
	s := api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
		if r.URL.Path == "/login" {
			token := rand.Text()
			_, err := db.Exec(r.Context(), "insert into sessions values ($1)", token)
			if err == nil {
				fmt.Fprint(w, token)
			}
			return err
		}
		const order = "insert into outbox select 'order', 'new' from sessions where token = $1 on conflict do nothing"
		_, err := db.Exec(r.Context(), order, r.Header.Get("Token"))
		return err
	}, "/pay")
	serve := s.Funcs["api"]
	s.Funcs["api"] = func(ctx context.Context, process *simtest.Process) (err error) {
		if db, err = pgxpool.New(ctx, url); err != nil {
			return err
		}
		if err := p.migrate(ctx, db); err != nil {
			return err
		}
		return serve(ctx, process)
	}
	s.Funcs["worker"] = func(ctx context.Context, _ *simtest.Process) error {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			pollOutbox(ctx, url)
		}
		return nil
	}
	s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
	return withLogin(s, ada)
}

// pollOutbox leaves each error to the next poll.
func pollOutbox(ctx context.Context, url string) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return
	}
	defer conn.Close(ctx)
	var ref string
	if conn.QueryRow(ctx, "select ref from outbox where status = 'new'").Scan(&ref) == nil && mail(ref) == nil {
		_, _ = conn.Exec(ctx, "update outbox set status = 'sent'")
	}
}

func TestStartUpRowStillMigrates(t *testing.T) {
	long.Only(t)
	server := twins.Postgres(t, simpostgres.Options{})
	for _, isAtomic := range []bool{true, false} {
		report, err := servicetest.Explore(only(faults.Crash), product{migrations: 1, isAtomic: isAtomic}.open(server))
		if err != nil {
			t.Fatal(err)
		}
		table := report.CrashTable
		mustContain(t, table.String(), "The runs begin as after a restart")
		mustContain(t, table.Cell("in api", "crash").Label(), "ok")
		mustContain(t, fmt.Sprint(report.Stages[len(report.Stages)-1]), "in the first start")
		if cell := table.Cell("at start-up", "crash"); cell.Runs == 0 || cell.Broken() == isAtomic {
			t.Errorf("atomic: %t, with the %s", isAtomic, table)
		}
	}
}

func TestPriorStateIsNotSeededTwice(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table users (name text primary key)"})
	const insert = "insert into users values ('ada') returning name"
	for want, seed := range map[string]func(*simpostgres.Database){
		"The runs begin as after a restart": func(db *simpostgres.Database) { db.Exec(insert) },
		"on its own prior state":            func(db *simpostgres.Database) { simpostgres.Values[string](db, insert) },
	} {
		report := wantOutcomes(t, only(), func(w *simtest.World) servicetest.Service {
			db := server.In(w)
			seed(db)
			simmongo.Insert(w, "users", map[string]string{"_id": "ada"})
			return product{}.serviceAt(db.URL())
		})
		mustContain(t, strings.Join(report.CrashTable.Reference, "\n"), want)
	}
}

// migrateCommand is a main function, which exits once it is done.
func migrateCommand() {
	ctx := context.Background()
	db, err := pgxpool.New(ctx, os.Args[1])
	if err == nil {
		err = product{migrations: 2}.migrate(ctx, db)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// The migrations are not atomic, so a crash in them would be an outcome.
func TestCommandMigratesBeforeTheProgramsStart(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	options := only(faults.Crash)
	options.Prepare = func(w *simtest.World) {
		w.Exec("api", simtest.Program{Main: migrateCommand, Args: []string{server.In(w).URL()}})
	}
	for _, once := range []bool{false, true} {
		open := changed(product{migrations: 2}.open(server), func(s *servicetest.Service) { s.SetupOnce = once })
		table := wantOutcomes(t, options, open).CrashTable.String()
		mustContain(t, table, "outbox: 1 new row")
		if strings.Contains(table, "The runs begin as after a restart") != once {
			t.Error(table)
		}
	}
}

func TestMigrationThatFailsInPrepareShowsItsOutput(t *testing.T) {
	options := only()
	options.Prepare = func(w *simtest.World) {
		w.Exec("migrate", simtest.Program{Main: migrateCommand, Args: []string{"postgres://db:port"}})
	}
	_, err := servicetest.Explore(options, mailsFirst)
	mustContain(t, fmt.Sprint(err), "exit status 1", "cannot parse")
}

// BenchmarkProduct runs a whole table.
func BenchmarkProduct(b *testing.B) {
	for _, once := range []bool{false, true} {
		b.Run(fmt.Sprint("SetupOnce=", once), func(b *testing.B) {
			open := product{migrations: 40, isAtomic: true}.open(simpostgres.Start(b, simpostgres.Options{}))
			open = changed(open, func(s *servicetest.Service) { s.SetupOnce = once })
			for b.Loop() {
				report, err := servicetest.Explore(simtest.Options{}, open)
				if err != nil || report.Status == simtest.Failed {
					b.Fatal(report, err)
				}
				b.ReportMetric(float64(report.Runs), "runs/op")
			}
		})
	}
}
