//go:build fencepost_integration

package stores

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const schema = `
create table accounts (id int generated always as identity primary key, n int, twice int generated always as (2*n) stored);
create table log (id serial, account int references accounts, note text, key uuid default gen_random_uuid());
insert into accounts (n) values (0), (0);
create role reader login`

type pg = actor[*pgx.Conn]

func outcome(err error) string {
	if failure, is := errors.AsType[*pgconn.PgError](err); is {
		return failure.Code
	} else if err != nil {
		return "lost"
	}
	return "ok"
}

// steps runs statements and records their errors. A duration sleeps, and a "?" prefix records the
// query's value.
func steps(statements ...string) func(*pg) {
	return func(a *pg) {
		for _, statement := range statements {
			pause, err := time.ParseDuration(statement)
			if query, isQuery := strings.CutPrefix(statement, "?"); isQuery {
				var value any
				if err = a.client.QueryRow(a, query).Scan(&value); err == nil {
					a.record(value)
				}
			} else if err != nil {
				_, err = a.client.Exec(a, statement)
			}
			if time.Sleep(pause); err != nil {
				a.record(outcome(err))
			}
		}
	}
}

const (
	first        = "update accounts set n = n + 1 where id = 1 returning n"
	second       = "update accounts set n = n + 1 where id = 2 returning n"
	total        = "?select sum(n) from accounts"
	serializable = "begin isolation level serializable"
	claim        = "?select id from accounts order by id limit 1 for update skip locked"
)

func pipeline(a *pg) {
	batch := &pgx.Batch{}
	batch.Queue(first)
	batch.Queue("insert into log (note) values ($1)", "x")
	batch.Queue(second)
	a.record(outcome(a.client.SendBatch(a, batch).Close()))
	steps(total)(a)
}

func copyRows(a *pg) {
	rows := pgx.CopyFromSlice(600, func(int) ([]any, error) { return []any{strings.Repeat("x", 1000)}, nil })
	_, err := a.client.CopyFrom(a, pgx.Identifier{"log"}, []string{"note"}, rows)
	notes := must(pgx.CollectRows(must(a.client.Query(a, "select note from log")), pgx.RowTo[string]))
	a.record(outcome(err), len(notes))
}

const slowCommit = "fault slow-commit process=a point=postgres.update.accounts span=5s"

var commitThenRead = all(steps("begin", first, "commit"), steps("2s", total, "8s", total))

var postgresScripts = []script[*pgx.Conn]{
	{"clock", "", all(steps("7s", "select pg_sleep(30)", "?select current_timestamp(0)::text")),
		"37s a: 2026-01-01 00:00:37+00"},
	{"rows and sequences are reset", "",
		all(steps("?insert into log (account) values (1) returning id", "?insert into accounts (n) values (5) returning id", total)),
		"00s a: 1; 00s a: 3; 00s a: 5"},
	{"sessions are reset", "", all(steps("create temp table t ()", "?show lock_timeout", "set lock_timeout = 5")), "00s a: 0"},
	{"the schema is reset", "", all(steps("create table t ()", "?select count(*) from t")), "00s a: 0"},
	{"row locks", "", all(steps("begin", first, "5s", "commit"), steps("2s", "?"+first), steps("1s", "?"+first)),
		"05s b: 3; 05s c: 2"},
	{"skip locked", "", all(steps("begin", claim, "5s"), steps("1s", claim)), "00s a: 1; 01s b: 2"},
	{"deadlock", "", all(steps("begin", first, "1s", "?"+second), steps("begin", second, "4s", first)),
		"05s a: 1; 05s b: 40P01"},
	{"write skew", "", all(steps(serializable, total, "1s", first, "commit"), steps(serializable, total, "2s", second)),
		"00s a: 0; 00s b: 0; 02s b: 40001"},
	{"timeouts", "", all(
		steps("set idle_in_transaction_session_timeout = '9s'", "begin", first, "20s", "commit"),
		steps("1s", "set lock_timeout = '2s'", first),
		steps("1s", "set statement_timeout = '4s'", first),
		steps("1s", "?"+first),
		steps("set idle_session_timeout = '9s'", "30s", first),
	), "03s b: 55P03; 05s c: 57014; 09s d: 1; 20s a: 25P03; 30s e: 57P05"},
	{"cancel request", "", all(func(a *pg) {
		time.AfterFunc(3*time.Second, func() { _ = a.client.PgConn().CancelRequest(a) })
		steps("select pg_sleep(60)", total)(a)
	}), "03s a: 57014; 03s a: 0"},
	// The view also lists the spare backends of earlier runs, so its row count does not replay.
	{"an operator ends all sessions", "", all(steps("select pg_advisory_lock(1)", "5s", first), steps("1s",
		"select count(pg_terminate_backend(pid)) from pg_stat_activity where datname = 'postgres' and pid <> pg_backend_pid()",
		"?select pg_try_advisory_lock(1)")), "01s b: true; 05s a: 57P01"},
	{"notify", "", all(func(a *pg) {
		steps("listen jobs")(a)
		got := must(a.client.WaitForNotification(a))
		a.record(got.Payload, got.PID)
	}, steps("begin", "notify jobs, 'hello'", "3s", "commit")), "03s a: hello 2"},
	{"a dropped notification", "fault drop-messages process=a", all(func(a *pg) {
		steps("listen jobs")(a)
		a.record(must(a.client.WaitForNotification(a)).Payload)
	}, steps("1s", "notify jobs, 'lost'", "1s", "notify jobs, 'next'")), "02s a: next"},
	{"random values replay", "", all(func(a *pg) {
		var one, two string
		must(0, a.client.QueryRow(a, "insert into log default values returning key, gen_random_uuid()").Scan(&one, &two))
		steps("?select '" + one + "' = '" + two + "'")(a)
	}), "00s a: false"},
	{"roles", "", all(func(a *pg) {
		a.client = must(pgx.Connect(a, "postgres://reader@postgres.invalid/any?application_name=x"))
		steps(total, "?show application_name")(a)
	}), "00s a: 42501; 00s a: x"},
	{"database/sql", "", all(func(a *pg) {
		tx := must(must(sql.Open("pgx", a.client.Config().ConnString())).BeginTx(a, nil))
		a.record(must(must(tx.Exec("update accounts set n = $1", 4)).RowsAffected()), tx.Commit())
		steps(total)(a)
	}), "00s a: 2 <nil>; 00s a: 8"},
	{"copy", "", all(copyRows), "00s a: ok 600"},
	{"refused copy", "fault refuse process=a point=postgres.copy-done position=before span=1s", all(copyRows), "00s a: 53200 0"},
	{"pipeline", "", all(pipeline), "00s a: ok; 00s a: 2"},
	{"refusal in a pipeline", "fault refuse process=a point=postgres.insert.log position=before span=1s", all(pipeline),
		"00s a: 53200; 00s a: 0"},
	{"lost reply to a pipeline", "fault lose-reply process=a point=postgres.update.accounts position=unanswered occurrence=2",
		all(pipeline, steps("1s", total)), "00s a: lost; 00s a: lost; 01s b: 2"},
	{"refused commit", "fault refuse process=a point=postgres.commit position=before span=1s",
		all(steps("begin", first, "commit", total)), "00s a: 53200; 00s a: 0"},
	{"lost commit", "fault lose-request process=a point=postgres.commit position=before", commitThenRead,
		"00s a: lost; 02s b: 0; 10s b: 0"},
	{"lost reply to a commit", "fault lose-reply process=a point=postgres.commit position=unanswered", commitThenRead,
		"00s a: lost; 02s b: 1; 10s b: 1"},
	{"partition", "fault partition process=a point=postgres.commit position=before span=5s", commitThenRead,
		"02s b: 0; 10s b: 1"},
	{"failover", "fault postgres-failover process=a point=postgres.update.accounts position=after", commitThenRead,
		"00s a: lost; 02s b: lost; 10s b: lost"},
	{"slow commit", slowCommit, all(steps("?"+first), steps("1s", total, "?"+first)), "01s b: 0; 05s a: 1; 05s b: 2"},
	{"a slow commit outlives its client", slowCommit, all(func(a *pg) {
		go steps(first)(a)
		sleep(1)
	}, steps("2s", total, "4s", total)), "02s b: 0; 06s b: 1"},
	{"failover before a commit", slowCommit + "\nfault postgres-failover process=b point=postgres.select position=after",
		all(steps(first), func(a *pg) {
			steps("1s", "select")(a)
			a.client = must(pgx.Connect(a, a.client.Config().ConnString()))
			steps("9s", total)(a)
		}), "01s a: lost; 10s b: 0"},
	{"a crash releases locks", "fault crash process=a point=postgres.commit position=before",
		all(steps("select pg_advisory_lock(1)", "begin", first, "4s", "commit"), steps("1s", "select pg_advisory_lock(1)", total)),
		"04s b: 0"},
	{"a waiting statement outlives its client", "", all(steps("begin", first, "5s", "commit", "1s", total), func(a *pg) {
		go steps("1s", first)(a)
		sleep(2)
	}), "06s a: 2"},
}

func TestPostgres(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: schema})
	for _, s := range postgresScripts {
		t.Run(s.name, func(t *testing.T) {
			s.run(t, func(w *simtest.World) func(context.Context) *pgx.Conn {
				db := server.In(w)
				return func(ctx context.Context) *pgx.Conn { return must(pgx.Connect(ctx, db.URL())) }
			})
		})
	}
	t.Run("checks", func(t *testing.T) { testChecks(t, server) })
	t.Run("faults outlast a lease", func(t *testing.T) { testIntervals(t, server) })
	t.Run("unsupported", func(t *testing.T) {
		connects := func(parameters string) func(*simtest.World) {
			return func(w *simtest.World) {
				server.In(w)
				w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
					_, err := pgx.Connect(ctx, "host=postgres.invalid "+parameters)
					sleep(60)
					return err
				})
			}
		}
		contains(t, setupError(t, "", connects("replication=database")), "replication protocol is not simulated")
		contains(t, setupError(t, "", connects("sslmode=require")), "refused TLS")
		contains(t, setupError(t, "", func(w *simtest.World) { // sslnegotiation=direct, which an old pgx lacks
			server.In(w)
			w.Go("a", func(context.Context, *simtest.Process) error {
				_, err := tls.Dial("tcp", "postgres.invalid:5432", &tls.Config{ServerName: "postgres.invalid"})
				return err
			})
		}), "sslmode=disable")
		contains(t, setupError(t, "", connects("no_such_setting=1")), "no_such_setting")
		const losesCommits = "fault postgres-failover process=a point=postgres.connect position=after count=1"
		contains(t, setupError(t, losesCommits, connects("")), "remove its count")
	})
}

// A check sees committed rows only, and waits out a table lock.
func testChecks(t *testing.T, server *simpostgres.Server) {
	description := twins.Fails(t, "no overdraft", func(w *simtest.World) {
		db := server.In(w)
		db.Exec("update accounts set n = $1", 10)
		w.Always("no overdraft", func() error {
			if rows := simpostgres.Rows[struct{ ID, N int }](db, "select id, n from accounts where n < 0"); len(rows) > 0 {
				return fmt.Errorf("%v after %v", rows, w.Now().Round(time.Second))
			}
			return nil
		})
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			tx := must(must(pgx.Connect(ctx, db.URL())).Begin(ctx))
			must(tx.Exec(ctx, "update accounts set n = n + $1 where id = 2", -11))
			must(must(pgx.Connect(ctx, db.URL())).Exec(ctx, "select n from accounts where id = 2"))
			must(tx.Exec(ctx, "lock accounts"))
			sleep(3)
			return tx.Commit(ctx)
		})
	})
	contains(t, description, "[{2 -1}] after 3s", "where id = 2 -- $1 = -11 → UPDATE 1  (postgres_test.go:",
		"[session 1] lock accounts", "[session 2] select n from accounts where id = 2 → SELECT 1 {n = \"10\"}")
}
