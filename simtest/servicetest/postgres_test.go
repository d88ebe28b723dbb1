//go:build fencepost_integration

package servicetest_test

// An outbox on PostgreSQL, with a relay of its own.

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func schema(priorRows int) simpostgres.Options {
	return simpostgres.Options{Schema: fmt.Sprintf(`
create table outbox (id serial, ref text unique, status text, sent_at timestamptz);
insert into outbox (ref, status) select n, 'sent' from generate_series(1, %d) n`, priorRows)}
}

// openOutbox has a relay that takes the rows with one of the statuses.
func openOutbox(server *simpostgres.Server, statuses ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		service := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			conn, err := pgx.Connect(r.Context(), url)
			if err != nil {
				return err
			}
			defer conn.Close(r.Context())
			return pgx.BeginFunc(r.Context(), conn, func(tx pgx.Tx) error {
				_, err := tx.Exec(r.Context(), "insert into outbox (ref, status) values ('order', 'new') on conflict do nothing")
				return err
			})
		}, "/pay")
		service.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
		service.Funcs["relay"] = func(ctx context.Context, _ *simtest.Process) error {
			conn, err := pgx.Connect(ctx, url)
			for err == nil {
				time.Sleep(2 * time.Second)
				err = relay(ctx, conn, statuses)
			}
			return err
		}
		return service
	}
}

func relay(ctx context.Context, conn *pgx.Conn, statuses []string) error {
	tag, err := conn.Exec(ctx, "update outbox set status = 'sending' where status = any($1)", statuses)
	if tag.RowsAffected() == 0 || mail("order") != nil {
		return err
	}
	_, err = conn.Exec(ctx, "update outbox set status = 'sent', sent_at = now() where status = 'sending'")
	return err
}

func TestRelayThatForgetsItsClaimsLeavesARowBehind(t *testing.T) {
	server := twins.Postgres(t, schema(3))
	const stuck = `outbox.status is "sending", not "sent" and sent_at is not set`
	report := wantOutcomes(t, only(faults.Crash), openOutbox(server, "new"), lostMail+"; "+stuck, stuck)
	mustContain(t, report.CrashTable.Cell("in relay", "crash").Label(), "MISSING")
	// A rollback leaves a gap in the sequence, which is no outcome.
	wantOutcomes(t, only(faults.Crash), openOutbox(server, "new", "sending"))
}

// The backend has thousands of rows of its own, and reading them would take most of a test's time.
func TestStateLeavesOutTheSchemaOfTheBackend(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create schema billing"})
	report := wantOutcomes(t, only(), func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		service := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			conn, err := pgx.Connect(r.Context(), url)
			if err == nil {
				_, err = conn.Exec(r.Context(), "create table billing.shown as select 1; create table if not exists information_schema.fencepost_hidden as select 1")
			}
			return err
		}, "/pay")
		service.SendsOnce = true
		service.Approved = []string{"billing.shown lacks its row; POST /pay is not accepted", "POST /pay is not accepted"}
		return service
	})
	if got := fmt.Sprint(report.CrashTable.Reference); !strings.Contains(got, "billing.shown") || strings.Contains(got, "hidden") {
		t.Error(got)
	}
}

func TestStoreThatCannotBeReadIsSaid(t *testing.T) {
	server := twins.Postgres(t, schema(0))
	open := changed(openOutbox(server, "new"), func(s *servicetest.Service) {
		s.Funcs["locker"] = func(ctx context.Context, p *simtest.Process) error {
			conn, err := pgx.Connect(ctx, "postgres://postgres@postgres.invalid/postgres?sslmode=disable")
			if err == nil && p.Life() > 1 {
				_, err = conn.Exec(ctx, "begin; lock table outbox")
			}
			<-ctx.Done()
			return err
		}
	})
	report, err := servicetest.Explore(simtest.Options{Plan: "crash process=locker point=time.8s span=1s"}, open)
	if err != nil || report.Status != simtest.PassedInPart {
		t.Fatal(report, err)
	}
	mustContain(t, report.Warning, "PostgreSQL at postgres.invalid:5432 cannot be read")
}

func TestStateBeyondTheLimitIsRefused(t *testing.T) {
	_, err := servicetest.Explore(simtest.Options{}, openOutbox(twins.Postgres(t, schema(100_001)), "new"))
	mustContain(t, fmt.Sprint(err), "more than 100000 rows")
}

// BenchmarkPriorRows runs the references, and the column of crashes.
func BenchmarkPriorRows(b *testing.B) {
	for _, rows := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			open := openOutbox(simpostgres.Start(b, schema(rows)), "new", "sending")
			b.ReportAllocs()
			for b.Loop() {
				if report, err := servicetest.Explore(only(faults.Crash), open); err != nil || report.Status != simtest.Passed {
					b.Fatal(report, err)
				}
			}
		})
	}
}
