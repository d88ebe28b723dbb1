//go:build fencepost_integration

package servicetest_test

// Harm that leaves no record.

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// wantManners requires that only the faulty twin has the harm, and fails if it claims not to. A
// connection that keeps something needs no claim.
func wantManners(t *testing.T, twin func(fixed bool) opener, want string) {
	t.Helper()
	explore := func(fixed, isClaimed bool) *simtest.Report {
		report, err := servicetest.Explore(only(faults.Stall), changed(twin(fixed), func(s *servicetest.Service) { s.WellBehaved = isClaimed }))
		if err != nil {
			t.Fatal(err)
		}
		return report
	}
	if report := explore(true, true); report.Status == simtest.Failed {
		t.Error("the correct twin fails:", report.CrashTable)
	}
	needsClaim := !strings.HasPrefix(want, "an idle connection")
	report := explore(false, false)
	if (report.Status != simtest.Failed) != needsClaim || strings.Contains(report.CrashTable.Summary(0), "WellBehaved: "+want) != needsClaim {
		t.Error("without the claim:", report.Status, report.CrashTable)
	}
	if report := explore(false, true); len(report.Failures) == 0 || !strings.Contains(report.Failures[0].Violation.What, want) {
		t.Error("with the claim:", report.Status, report.CrashTable)
	}
}

func TestStatus500ThatARaceCausesIsListed(t *testing.T) {
	wantManners(t, func(fixed bool) opener {
		return flowing{flow: posting("/join"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if db.Exists(ctx, "member").Val() == 0 && !db.SetNX(ctx, "member", 1, 0).Val() && !fixed {
				return "", errors.New("duplicate key")
			}
			return "", nil
		}}.open
	}, "POST /join gets the status 500")
}

func TestDeadlocksAndLeaksOfPostgreSQLAreListed(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table seats (id int primary key, taken bool); insert into seats values (1), (2)"})
	// A request runs the statements of its path, and leaves its connection open, as a pool does.
	twin := func(faulty, correct map[string][]string) func(bool) opener {
		return func(fixed bool) opener {
			statements := faulty
			if fixed {
				statements = correct
			}
			return func(w *simtest.World) servicetest.Service {
				url := server.In(w).URL()
				var idle []*pgx.Conn
				s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
					conn, err := pgx.Connect(r.Context(), url)
					if err != nil {
						return err
					}
					for _, sql := range statements[r.URL.Path] {
						if _, err := conn.Exec(r.Context(), sql); err != nil {
							return errors.Join(err, conn.Close(r.Context()))
						}
					}
					if len(idle) > 1 {
						return conn.Close(r.Context())
					}
					idle = append(idle, conn)
					return nil
				})
				s.Flow = flowOf(posting(slices.Sorted(maps.Keys(statements))...))
				return s
			}
		}
	}
	type routes = map[string][]string
	const first, second = "update seats set taken = true where id = 1", "update seats set taken = true where id = 2"
	up, down := []string{"begin", first, second, "commit"}, []string{"begin", second, first, "commit"}
	wantManners(t, twin(routes{"/a": up, "/b": down}, routes{"/a": up, "/b": up}), "postgres.update.seats ends in a deadlock")
	wantManners(t, twin(routes{"/a": {first, "begin"}}, routes{"/a": {first, "begin", "rollback"}}), "an idle connection still has an open transaction")
	const atRepeat, always = "select pg_try_advisory_lock(7) from seats where taken", "select pg_try_advisory_lock(7)"
	wantManners(t, twin(routes{"/a": {atRepeat, first}}, routes{"/a": {always, first}}), "an idle connection still has an advisory lock")
}

func TestBrokenClaimCanBeAccepted(t *testing.T) {
	open := changed(flowing{flow: posting("/join", "/invite"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
		if db.Exists(ctx, "member").Val() == 0 && !db.SetNX(ctx, "member", 1, 0).Val() {
			return "", errors.New("duplicate key")
		}
		return "", nil
	}}.open, func(s *servicetest.Service) { s.WellBehaved = true })
	options := only(faults.Stall)
	options.KeepGoing = true
	text := printed(t, options, open)
	mustContain(t, text, `Invariant: "processes are well behaved"`)
	options.Accept = []simtest.Finding{{Invariant: "processes are well behaved", Subject: "errs", Reason: "a known race"}}
	if report, err := servicetest.Explore(options, open); err != nil || report.Status == simtest.Failed {
		t.Error(report, err)
	}
}
